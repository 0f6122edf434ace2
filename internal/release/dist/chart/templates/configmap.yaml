apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kbroker.name" . }}
  labels: {{- include "kbroker.labels" . | nindent 4 }}
data:
  controllers: {{ .Values.controllers | quote }}
  {{- range until (int .Values.replicas) }}
  {{ include "kbroker.name" $ }}-{{ . }}.properties: |
    {{- include "kbroker.properties" (list $ .) | trim | nindent 4 }}
  {{- end }}
