image:
  # Push the result of `make image` to a registry of yours, and name it here.
  repository: kbroker
  # Empty means the chart's appVersion. The chart runs commands of the image, which must be of 0.5.0 or later.
  tag: ""
  # A digest such as sha256:... pins the image.
  digest: ""
  pullPolicy: IfNotPresent
# Entries such as {name: registry-login}. Each Secret must exist already, or be a Secret in extraObjects.
imagePullSecrets: []

# The number of brokers. Each has the ordinal of its pod as node.id.
replicas: 3
# To lower `replicas`, first drain the brokers of the last pods and list their ids here.
drainedBrokers: []
# This many of the first pods also vote in the metadata quorum.
controllers: 3
# To raise `controllers` in a running cluster, set this to the number that it was installed with, and keep it from then on.
# A new cluster does not start with it.
initialControllers: 0
dedicatedControllers:
  # Runs the controllers in pods of their own, with node ids from 1000. It cannot change after the installation.
  enabled: false
  storage:
    size: 5Gi
    className: ""
  # Empty values, also className, mean those of the brokers.
  resources: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
# With `preferred`, voters share a machine only if the scheduler finds no better place. With `required`, they share one only if
# there are fewer machines than voters; a voter then waits if the free machines lack the resources or cannot reach its volume.
voterSpread: preferred

# Lines of server.properties, such as `log.retention.hours: 72`. They win over the chart's own. The listeners are named
# CLIENT (9092), CONTROLLER (9093), INTERNAL (9094, between brokers) and EXTERNAL (9095). Passwords, private keys and JAAS
# settings go into a Secret instead of the ConfigMap. To keep them out of Helm's values too, use `env` or `envFrom`.
# examples/tiered.yaml turns on tiered storage.
config: {}

# After each installation and upgrade, a Job runs `kbroker apply` with these. It deletes nothing. The fields are those of that
# command, except that a user's password comes from a Secret: {name: shop, passwordSecret: {name: shop-login, key: password}}.
provisioning:
  topics: []
  users: []
  acls: []
  quotas: []
  # Allows changes that discard records, such as a shorter retention.
  acceptLoss: false

updates:
  # Before each installation, upgrade and rollback, a Job checks the settings and asks the cluster. Turn it off if your settings
  # refer to files that only the brokers' pods have.
  check: true
  # How long that Job waits until the cluster can afford a rolling restart. Keep it below Helm's --timeout.
  waitSeconds: 120
  # Skips that wait, for an update that repairs a sick node. It also skips the check that the named Secrets and ConfigMaps exist.
  force: false
  # A new pod is not ready before this time, so that DNS caches forget its old address before the next pod stops.
  dnsCacheSeconds: 35

# The names of pods whose nodes must not start. Once you delete such a pod, it waits in its container `maintenance`.
maintenance: []

schemaRegistry:
  # Serves the schema registry on port 8081 of the Service. With security.tlsSecret, it uses HTTPS and the cluster's users.
  # networkPolicy.clients applies to it too.
  enabled: false

# examples/secured.yaml shows how to use these.
security:
  # The name of a TLS Secret with the nodes' tls.crt and tls.key (or tls-combined.pem). It turns on TLS and ACLs, SCRAM for
  # clients, and certificates between nodes. It cannot be added or removed after the installation.
  tlsSecret: ""
  # The name of a Secret with ca.crt, if tlsSecret lacks that key.
  caSecret: ""
  # The subject of the nodes' certificate. It is a super user.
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
  # these. With NodePort, the port is the node port.
  addresses: []
  # The chart publishes the brokers only if the EXTERNAL listener has a login, or if source ranges or networkPolicy.external limit
  # who reaches it. Set this if something else does, such as a private network.
  allowWithoutLogin: false
  type: LoadBalancer
  # These go into all of the Services.
  annotations: {}
  loadBalancerSourceRanges: []
  loadBalancerClass: ""
  externalTrafficPolicy: ""
  # Further annotations, other loadBalancerSourceRanges or a loadBalancerIP for single Services, by the broker's id:
  #   "0": {annotations: {external-dns.alpha.kubernetes.io/hostname: kafka-0.example.com}}
  services: {}

# The Service for clients inside Kubernetes.
service:
  annotations: {}

disruptionBudget:
  enabled: true
  # Adds a small pod that uses up the budget while the cluster cannot spare a node, for example because a replica lags.
  guard: true

# The pods of the guard and of the two Jobs. They also get the nodes' variables, Secrets, ConfigMaps, nodeSelector and tolerations.
tools:
  # Empty means small requests, and the limits of the brokers.
  resources: {}
  podLabels: {}
  podAnnotations: {}

prometheusRule:
  # kbroker's alerts, for the Prometheus Operator. They cover every cluster that Prometheus scrapes, so enable them in one release.
  enabled: false
  labels: {}

podMonitor:
  # Needs the Prometheus Operator.
  enabled: false
  labels: {}
  # Further fields of the endpoint, such as basicAuth for a secured cluster.
  endpoint: {}

clusterDomain: cluster.local
# A deleted pod keeps running until the cluster can spare it, but leaves the last 60 of these seconds to its shutdown.
terminationGracePeriodSeconds: 300
resources:
  requests:
    cpu: 250m
    memory: 512Mi
# With true, the ids 1000 below are left out, so that OpenShift assigns its own. `auto` does that if Helm installs into an
# existing project of OpenShift, and keeps the ids of an installation that has them.
openshift: auto
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
# It is merged over the chart's, which has a read-only root file system and no capabilities.
containerSecurityContext: {}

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
# These replace the chart's, and with them the spreading of voterSpread and racks.
topologySpreadConstraints: []

# Choose the names at installation. Under another name, the pods would start with new, empty volumes.
nameOverride: ""
fullnameOverride: ""
# For all objects except the volume claims, which Kubernetes does not let an upgrade change.
commonLabels: {}
commonAnnotations: {}
# Further objects of the release, as YAML or as text. They are templates.
extraObjects: []
