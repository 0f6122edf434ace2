// Package dist tests what kbroker ships: the results of `make dist`, the alert rules and the dashboard.
// `make dist-check` runs all tests; a plain `go test` runs only those that need no further tool.
//
// The tests need Debian, root, the history of the repository, OpenSSL 3, Python with pip, and either helm or micromamba.
// They install rpm and systemd's tools if these are missing, and keep Prometheus, helm and
// kubernetes-validate in the user's cache.
//
// Invariants:
//
//	dist.D1  kbroker's packages are installed into temporary directories only.
//	dist.D2  Every node listens and connects on 127.0.0.1 only. No container engine, service manager or Kubernetes is used.
package dist
