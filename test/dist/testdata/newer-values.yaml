config:
  http.auth.username: prometheus
  http.auth.password: pa$(ss)word
podLabels: {team: orders, app.kubernetes.io/name: other}
serviceAccount: {create: true, annotations: {example.com/role: broker}}
networkPolicy: {enabled: true}
sidecars: [{name: shipper, image: shipper}]
schemaRegistry: {enabled: true}
external: {allowWithoutLogin: true}
