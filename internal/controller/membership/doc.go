// Package membership looks after one controller's place in the metadata quorum. The controller announces itself to the
// active controller in order to receive the metadata log. With controller.quorum.auto.join.enable it also asks to become a
// voter.
//
// steps.go decides and member.go carries the steps out. join.go opens the log and finds the cluster.
package membership
