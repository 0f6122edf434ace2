// Package follow keeps the cluster image of a broker whose controllers are Apache Kafka's.
//
//	ImageFile, or Kafka's own snapshot --> kraft.State <-- Fetch, FetchSnapshot (controlnet.KRaft)
//	                                           |
//	                          caught up --> Admit --> ImageFile --> images for quorum.Observer
//
// Invariants (tests cite them):
//
//	follow.F1  Only batches below the high watermark are applied. The others are fetched again, so nothing is ever taken back.
//	follow.F2  The first image holds everything that was committed when Run began. Nothing is stored or published before Admit accepts it.
//	follow.F3  ImageFile is a committed prefix of the log, also after a crash. It never ends inside a metadata transaction.
//	follow.F4  A log that does not continue the state, or has a record that is not understood, ends Run. Nothing is skipped.
//	follow.F5  Kafka's own metadata folder is only read.
package follow
