// Package cluster is a short tour of the features on whole nodes, with real clients, a network and disks in memory, and virtual time.
// It is part of make test, so each feature gets one small test here.
//
// The thorough tests are in the packages below, which make test-long runs. All of them share test/internal/harness:
//
//	clients     what applications use: groups, transactions, schemas, security and limits
//	operations  what operators use: commands, configs, monitoring, the quorum, failover, recovery and takeovers
//	storage     local logs: compaction, holds, erasure and faults of disks
//	tiered      tiered storage, backups and restores
//	mirror      one cluster that follows another, and the switch between them
//	remedies    the advice that errors and health findings give, followed step by step
package cluster
