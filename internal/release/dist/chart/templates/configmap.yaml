apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kbroker.name" . }}
  labels: {{- include "kbroker.labels" . | nindent 4 }}
data:
  controllers: {{ .Values.controllers | quote }}
  {{- if (.Values.security).tlsSecret }}
  # For commands that run inside a pod. They authenticate with the node's certificate.
  admin.properties: |
    security.protocol=SSL
    {{- range $key, $value := include "kbroker.stores" . | fromYaml }}
    {{ $key }}={{ $value }}
    {{- end }}
  {{- end }}
  {{- range until (int .Values.replicas) }}
  {{ include "kbroker.name" $ }}-{{ . }}.properties: |
    {{- include "kbroker.properties" (list $ .) | trim | nindent 4 }}
  {{- end }}
