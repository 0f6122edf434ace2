image:
  # Push the result of `make image` to a registry of yours, and name it here.
  repository: kbroker
  # Empty means the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Every pod is a broker, with its ordinal as node.id. Drain the last pods before you lower this number.
replicas: 3
# This many of the first pods also vote in the metadata quorum. It cannot change after the installation.
controllers: 3

# Lines of server.properties, such as `log.retention.hours: 72`. They win over the chart's own. The listeners are named
# CLIENT (9092), CONTROLLER (9093), INTERNAL (9094, between brokers) and EXTERNAL (9095).
config: {}

storage:
  size: 20Gi
  # Empty means the cluster's default class.
  className: ""

racks:
  # Spreads the pods over zones and sets broker.rack to the pod's zone. It needs Kubernetes 1.35, which copies the node's
  # topology.kubernetes.io/zone label to the pod.
  enabled: false

external:
  # One host:port for each pod, at which clients outside Kubernetes reach it. Each gets a Service of its own; point the hosts at
  # these. With NodePort, the port is the node port. Secure the EXTERNAL listener in `config` first.
  addresses: []
  type: LoadBalancer
  annotations: {}

disruptionBudget:
  enabled: true

podMonitor:
  # Needs the Prometheus Operator.
  enabled: false
  labels: {}
  # Further fields of the endpoint, such as basicAuth for a secured cluster.
  endpoint: {}

clusterDomain: cluster.local
terminationGracePeriodSeconds: 300
resources:
  requests:
    cpu: 250m
    memory: 512Mi
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

# These go into the pod as they are. Pass passwords as KAFKA_ variables from a Secret, and mount certificates as volumes.
env: []
volumes: []
volumeMounts: []
initContainers: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
