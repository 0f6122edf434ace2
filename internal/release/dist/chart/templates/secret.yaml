{{- with include "kbroker.secrets" . | fromJson -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "kbroker.name" $ }}-config
  labels: {{- include "kbroker.labels" $ | nindent 4 }}
data:
  {{- range $key, $value := . }}
  KAFKA_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
