{{- if (.Values.serviceAccount).create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kbroker.serviceAccount" . | quote }}
  labels: {{- include "kbroker.labels" . | nindent 4 }}
  annotations: {{- .Values.serviceAccount.annotations | default dict | toYaml | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
