// Package browse reads pages of records for a person, forwards or backwards and with an optional search. It fetches from
// the leaders as a plain consumer, without a group or a commit.
//
// Invariants:
//
//	browse.B1  Following Page.Next to its end yields every matching record exactly once, in offset order within each partition.
//	browse.B2  A page names the offsets that it covers, and the partitions that could not be read.
//	browse.B3  The work for a page is bounded in bytes and in time. Every page makes progress unless a partition fails.
package browse
