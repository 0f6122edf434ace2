// Package split separates the controller of a combined Apache Kafka node from its broker, and joins them again. Kafka then runs
// the controller in a directory of its own, and kbroker runs the broker with the node's unchanged configuration.
//
//	                 the node's quorum-state    the controller's meta.properties    Kafka starts
//	combined         Kafka's                    missing                             with the node's file
//	in between       the mark                   missing                             with neither; Do or Undo completes the step
//	split            the mark                   present                             with PropertiesFile
//
// The mark is a quorum-state that Kafka cannot parse. It names the controller's directory. The metadata log is copied and not
// renamed, because a log directory is usually a file system of its own.
//
// Invariants (tests cite them):
//
//	split.S1  After a crash at any step, Kafka starts on at most one of the two copies, and that one is whole and current. A voter that came
//	    back with an older log could help to elect a leader that lacks committed records.
//	split.S2  Nothing changes while a process uses one of the directories.
package split
