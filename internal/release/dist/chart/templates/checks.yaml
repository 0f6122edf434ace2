{{- /* These checks need more than values.schema.json can express. The hook in precheck.yaml asks the binary and the cluster. */}}
{{- if and (lt (int .Values.replicas) (int .Values.controllers)) (not (.Values.dedicatedControllers).enabled) }}
  {{- fail "controllers must not exceed replicas: for a single pod, set both to 1" }}
{{- end }}
{{- if gt (include "kbroker.initialControllers" . | int) (int .Values.controllers) }}
  {{- fail "controllers must be at least initialControllers: the chart cannot shrink the quorum" }}
{{- end }}
{{- $pods := list }}
{{- range $component, $size := include "kbroker.sizes" . | fromYaml }}
  {{- range until (int $size) }}{{ $pods = append $pods (printf "%s-%d" (include "kbroker.set" (list $ $component)) .) }}{{ end }}
{{- end }}
{{- range .Values.maintenance }}
  {{- if not (has . $pods) }}{{ fail (printf "maintenance names %s, but the pods are %s" . (join ", " $pods)) }}{{ end }}
{{- end }}
{{- $ranges := .Values.external.loadBalancerSourceRanges }}
{{- range $id, $service := .Values.external.services }}
  {{- $ranges = or $ranges $service.loadBalancerSourceRanges }}
  {{- if ge (int $id) (len $.Values.external.addresses) }}
    {{- fail (printf "external.services names broker %s, which has no entry in external.addresses" $id) }}
  {{- end }}
{{- end }}
{{- if and $ranges (ne .Values.external.type "LoadBalancer") }}
  {{- fail "loadBalancerSourceRanges needs external.type=LoadBalancer; for other types, use networkPolicy.external" }}
{{- end }}
{{- $settings := include "kbroker.properties" (list . "kbroker" 0) }}
{{- $external := regexFind "(?m)^listener.security.protocol.map=.*" $settings | upper | regexFind "EXTERNAL:[A-Z_]+" | trimPrefix "EXTERNAL:" }}
{{- $byCertificate := and (eq $external "SSL") (regexMatch "(?m)^(listener.name.external.)?ssl.client.auth=required" $settings) }}
{{- $byPolicy := and (.Values.networkPolicy).enabled .Values.networkPolicy.external }}
{{- /* A Service of the type ClusterIP publishes nothing. */}}
{{- if not (or (hasPrefix "SASL" $external) $byCertificate $byPolicy .Values.external.allowWithoutLogin (eq .Values.external.type "ClusterIP")) }}
  {{- range $id, $address := .Values.external.addresses }}
    {{- $own := get ($.Values.external.services | default dict) (toString $id) | default dict }}
    {{- if not (mergeOverwrite (deepCopy $.Values.external) $own).loadBalancerSourceRanges }}
      {{- fail (printf "the external listener has no login, so anyone who reaches %s could read and delete your data: install with security.tlsSecret, limit who reaches it with external.loadBalancerSourceRanges or networkPolicy.external, or set external.allowWithoutLogin=true" $address) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and (.Values.security).caSecret (not .Values.security.tlsSecret) }}
  {{- fail "security.caSecret needs security.tlsSecret" }}
{{- end }}
{{- if and .Values.racks.enabled (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
  {{- fail "racks.enabled needs Kubernetes 1.35 or later, which tells a pod its zone" }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (include "kbroker.name" .) }}
  {{- if ne .data.controllers (include "kbroker.initialControllers" $) }}
    {{- fail (printf "the cluster began with controllers=%[1]s: keep that, or set initialControllers=%[1]s to add voters" .data.controllers) }}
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
