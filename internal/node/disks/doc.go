// Package disks holds the directories of a node: those of log.dirs, and that of the metadata log. It locks them, knows
// which cluster they belong to, and watches their disks. One directory is a logdir.Dir.
//
// Invariants:
//
//	disks.D1  A node never founds a new cluster on directories that hold records.
package disks
