// Package tier tests tiered storage on real stores: a directory, SeaweedFS and MinIO. Run it with `make tier`.
//
// Each store must pass the contract of objectstore.Store, and carry a topic of a real cluster from its creation to its
// deletion. The two servers come from PATH, or from conda-forge through micromamba. They listen on loopback only, without
// telemetry or update checks. Every client has static keys, so that the SDK asks no other source of credentials.
//
// The recovery procedures and remedies are written once, in test/cluster. procedures_test.go runs them with their buckets in the
// directory and in MinIO.
package tier
