// Package backup keeps in the object store what a restore needs besides the tiered records: the metadata, the committed
// offsets and the start offsets of share groups. series.go stores numbered copies, metadata.go and offsets.go define their
// contents, and writer.go is the loop of a broker. Package restore reads them.
//
// Invariants:
//
//	backup.BK1  A cluster writes only below its own owner id and never replaces an object, so a new cluster cannot
//	    overwrite the backup of the one that it replaces.
//	backup.BK2  A copy is written only if its content differs from the newest, or if that one is damaged or lacks log ends.
//	backup.BK3  A copy is deleted only after a newer one is durable.
//	backup.BK4  While the tier of a deleted topic is kept, each copy repeats what the previous one had of that topic.
//	backup.BK5  A reader passes over a copy only if it is damaged, never because a request has failed, and says so.
//	backup.BK6  The log ends in a copy of offsets (ends.go) are taken after the offsets were read.
//	backup.BK7  From level 9 on, a copy has SCRAM credentials only in encrypted form (credentials.go).
package backup
