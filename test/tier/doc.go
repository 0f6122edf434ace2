// Package tier tests tiered storage on real stores (a directory, SeaweedFS, MinIO and Ceph) and on the emulators fake-gcs-server and
// Azurite. Run it with `make tier`.
//
// Each store must pass the contract of objectstore.Store, and carry a topic of a real cluster from its creation to its
// deletion. SeaweedFS and MinIO come from PATH or through micromamba, Azurite from npm, and fake-gcs-server from PATH or go install.
// Ceph runs only if it is installed. The servers listen on loopback only, without telemetry or update checks. Every client has
// static credentials, so that no library asks another source.
//
// The recovery procedures and remedies are written once, in test/cluster. procedures_test.go runs them with their buckets in
// MinIO, and a few of them in the directory.
package tier
