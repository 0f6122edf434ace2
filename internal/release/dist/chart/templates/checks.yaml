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
{{- $drained := .Values.drainedBrokers | default list | toStrings }}
{{- /* An id that stayed in the list would confirm a later removal of a broker that has partitions again. */}}
{{- range $drained }}
  {{- if lt (int .) (int $.Values.replicas) }}
    {{- fail (printf "broker %s is among the replicas: remove it from drainedBrokers, for example with --set-json drainedBrokers=[]" .) }}
  {{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kbroker.name" .) }}
  {{- $running := int .spec.replicas }}
  {{- $leaving := untilStep (int $.Values.replicas) $running 1 | toStrings }}
  {{- range $leaving }}
    {{- if not (has . $drained) }}
      {{- fail (printf "this would remove brokers that may hold the only copy of a partition: keep them with --reuse-values or --set replicas=%d, or drain them and add --set 'drainedBrokers={%s}'" $running (join "," $leaving)) }}
    {{- end }}
  {{- end }}
{{- end }}
