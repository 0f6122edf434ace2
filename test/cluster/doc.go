// Package cluster tests whole nodes with real clients, over a network and disks in memory and in virtual time. A file's name
// begins with its subject. harness_test.go starts one node, and cluster_harness_test.go starts several.
package cluster

//go:generate go test . -run MetricsPage -rewrite
