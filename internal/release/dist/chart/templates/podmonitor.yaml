{{- if .Values.podMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "kbroker.name" . }}
  labels: {{- merge (include "kbroker.labels" . | fromYaml) .Values.podMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "kbroker.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - {{ mergeOverwrite (dict "port" "http" "scheme" (include "kbroker.httpScheme" . | lower)) .Values.podMonitor.endpoint | toJson }}
{{- end }}
