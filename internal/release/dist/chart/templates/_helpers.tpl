{{/* The name leaves room for the suffixes of pods and services within the 63 characters of a DNS label. */}}
{{- define "kbroker.name" -}}
{{ ternary .Release.Name (printf "%s-kbroker" .Release.Name) (contains "kbroker" .Release.Name) | replace "." "-" | trunc 48 | trimSuffix "-" }}
{{- end }}

{{/* The DNS name of the headless service. It resolves to all pods, and each pod has a name below it. */}}
{{- define "kbroker.domain" -}}
{{ include "kbroker.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kbroker.selector" -}}
app.kubernetes.io/name: kbroker
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kbroker.labels" -}}
{{ include "kbroker.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "kbroker.httpScheme" -}}
{{ get .Values.config "http.ssl.enable" | toString | lower | eq "true" | ternary "HTTPS" "HTTP" }}
{{- end }}

{{/* The server.properties of one pod. The argument is a list of the root context and the pod's ordinal. */}}
{{- define "kbroker.properties" -}}
{{- $root := first . }}
{{- $id := last . }}
{{- $name := include "kbroker.name" $root }}
{{- $domain := include "kbroker.domain" $root }}
{{- $host := printf "%s-%d.%s" $name $id $domain }}
{{- $voters := list }}
{{- range until (int $root.Values.controllers) }}
  {{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . $name . $domain) }}
{{- end }}
{{- $roles := "broker" }}
{{- $listeners := "CLIENT://:9092,INTERNAL://:9094" }}
{{- $advertised := printf "CLIENT://%s:9092,INTERNAL://%s:9094" $host $host }}
{{- if lt $id (len $voters) }}
  {{- $roles = "broker,controller" }}
  {{- $listeners = print $listeners ",CONTROLLER://:9093" }}
  {{- $advertised = printf "%s,CONTROLLER://%s:9093" $advertised $host }}
{{- end }}
{{- with $root.Values.external.addresses }}
  {{- if ne (len .) (int $root.Values.replicas) }}
    {{- fail "external.addresses needs one host:port for each of the replicas" }}
  {{- end }}
  {{- $listeners = print $listeners ",EXTERNAL://:9095" }}
  {{- $advertised = print $advertised ",EXTERNAL://" (index . $id) }}
{{- end }}
{{- $factor := min 3 $root.Values.replicas }}
{{- $minISR := max 1 (sub $factor 1) }}
{{- /* Registration has no time limit, because the other pods may wait long for their volumes. */}}
{{- $settings := dict
  "node.id" $id
  "process.roles" $roles
  "listeners" $listeners
  "advertised.listeners" $advertised
  "listener.security.protocol.map" "CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT"
  "inter.broker.listener.name" "INTERNAL"
  "controller.listener.names" "CONTROLLER"
  "controller.quorum.voters" (join "," $voters)
  "initial.broker.registration.timeout.ms" 0
  "http.listener" ":9644"
  "log.dirs" "/var/lib/kafka/data/logs"
  "default.replication.factor" $factor
  "offsets.topic.replication.factor" $factor
  "transaction.state.log.replication.factor" $factor
  "share.coordinator.state.topic.replication.factor" $factor
  "min.insync.replicas" $minISR
  "transaction.state.log.min.isr" $minISR
  "share.coordinator.state.topic.min.isr" $minISR
}}
{{- /* toJson keeps large numbers out of exponent notation. */}}
{{- range $key, $value := mergeOverwrite $settings $root.Values.config }}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}
