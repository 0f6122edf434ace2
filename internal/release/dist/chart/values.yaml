image:
  # Push the result of `make image` to a registry of yours, and name it here.
  repository: kbroker
  # Empty means the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Every pod is a broker, with its ordinal as node.id.
replicas: 3
# To lower `replicas`, first drain the brokers of the last pods and list their ids here.
drainedBrokers: []
# This many of the first pods also vote in the metadata quorum. It cannot change after the installation.
controllers: 3
# With `preferred`, voters share a machine only if the scheduler finds no better place. With `required`, they share one only if
# there are fewer machines than voters; a voter then waits if the free machines lack the resources or cannot reach its volume.
voterSpread: preferred

# Lines of server.properties, such as `log.retention.hours: 72`. They win over the chart's own. The listeners are named
# CLIENT (9092), CONTROLLER (9093), INTERNAL (9094, between brokers) and EXTERNAL (9095). Passwords, private keys and JAAS
# settings go into a Secret instead of the ConfigMap. To keep them out of Helm's values too, use `env` or `envFrom`.
# examples/tiered.yaml turns on tiered storage.
config: {}

schemaRegistry:
  # Serves the schema registry on port 8081 of the Service. With security.tlsSecret, it uses HTTPS and the cluster's users.
  # networkPolicy.clients applies to it too.
  enabled: false

# examples/secured.yaml shows how to use these.
security:
  # The name of a Secret with ca.crt and tls-combined.pem (the nodes' key and certificate). It turns on TLS and ACLs, SCRAM for
  # clients, and certificates between nodes. It cannot be added or removed after the installation.
  tlsSecret: ""
  # The subject of that certificate. It is a super user.
  nodeSubject: CN=kbroker-node
  # Further super users, such as User:admin.
  superUsers: []

networkPolicy:
  # Lets only the cluster's own pods reach CONTROLLER and INTERNAL, and closes ports that the chart does not know, such as those
  # of sidecars. Policies add up, so an empty list below also opens its port if a policy of yours has closed it.
  enabled: false
  # Who else may reach CLIENT, EXTERNAL and the HTTP port, as entries of a rule's `from`. An empty list admits everyone.
  clients: []
  external: []
  http: []

serviceAccount:
  # Without `create` and `name`, the pods use the namespace's default account. They never mount its token.
  create: false
  name: ""
  annotations: {}

storage:
  # Kubernetes does not let `helm upgrade` change this. To grow the volumes, whose class must have allowVolumeExpansion:
  #
  #   kubectl patch pvc data-kbroker-0 -p '{"spec":{"resources":{"requests":{"storage":"50Gi"}}}}'    # for each pod
  #   kubectl delete statefulset kbroker --cascade=orphan                                           # the pods keep running
  #   helm upgrade kbroker CHART --reuse-values --set storage.size=50Gi
  #
  # The last two commands give the new size to pods that are added later.
  size: 20Gi
  # Empty means the cluster's default class.
  className: ""

racks:
  # Spreads the pods over zones and sets broker.rack to the pod's zone. It needs Kubernetes 1.35, which copies the node's
  # topology.kubernetes.io/zone label to the pod.
  enabled: false

external:
  # One host:port for each pod, at which clients outside Kubernetes reach it. Each gets a Service of its own; point the hosts at
  # these. With NodePort, the port is the node port. Secure the EXTERNAL listener first, with `security` or `config`.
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
envFrom: []
# A mount at /tmp replaces the chart's emptyDir.
volumes: []
volumeMounts: []
initContainers: []
sidecars: []
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# A podAntiAffinity replaces the chart's.
affinity: {}
priorityClassName: ""
