{{- /* These checks need more than values.schema.json can express. */}}
{{- if lt (int .Values.replicas) (int .Values.controllers) }}
  {{- fail "controllers must not exceed replicas: for a single pod, set both to 1" }}
{{- end }}
{{- if and .Values.racks.enabled (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
  {{- fail "racks.enabled needs Kubernetes 1.35 or later, which tells a pod its zone" }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (include "kbroker.name" .) }}
  {{- if ne (int .data.controllers) (int $.Values.controllers) }}
    {{- fail (printf "controllers cannot change after the installation: set it to %s" .data.controllers) }}
  {{- end }}
  {{- if ne (hasKey .data "admin.properties") (not (empty ($.Values.security).tlsSecret)) }}
    {{- fail "security.tlsSecret cannot be added or removed after the installation: updated pods could not reach the others" }}
  {{- end }}
{{- end }}
