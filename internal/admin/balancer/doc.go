// Package balancer plans where replicas should be. It is pure: package admin measures the cluster and carries the plan out.
//
// A plan is made in four steps, of which none undoes an earlier one:
//
//	required   replicas leave draining brokers, and partitions get the wanted number of replicas
//	racks      a partition with two replicas in one rack moves one to a rack that it lacks
//	load       replicas move until the brokers have similar replica counts, bytes and write rates
//	leaders    replica lists are reordered until the brokers lead similar counts and write rates; this copies nothing
//
// The last two steps are a local search. Each measure is divided by its mean, and every move lowers the sum of the squared
// loads, so the search ends. One pass over the partitions takes time in proportion to replicas times brokers.
//
// Invariants:
//
//  1. A new replica goes only to an open broker that has room for it, even if no old replica has been deleted yet.
//  2. Only a required move may lower the number of racks of a partition.
//  3. Once a plan has been carried out, the next one is empty, unless MaxMoves or a lack of room cut it short.
//  4. The plan does not depend on the order of the input, which it leaves unchanged.
package balancer
