// Package browse reads pages of records for a person, forwards or backwards and with an optional search. It fetches from
// the leaders as a plain consumer, without a group or a commit.
//
//	scan (offsets of one partition) -> decoders (all forms of a record) -> filters -> renderer -> merge
//
// Invariants:
//
//	browse.B1  Following Page.Next to its end yields every matching record exactly once, in offset order within each partition
//	    and leg of the query.
//	browse.B2  A page names the offsets that it covers, and the partitions that could not be read.
//	browse.B3  The work for a page is bounded in bytes and in time. Every page makes progress unless a partition fails.
//	browse.B4  The memory for one record is linear in its size, and a preview has a fixed bound.
//	browse.B5  A table has only records that are the newest committed one of their key in their partition, and no tombstones.
package browse
