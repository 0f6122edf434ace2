// Package healthreport reads the output of kbroker health --json, for tests in one process and for those that run the binary.
//
// Tests identify a finding by its code, because the wording of messages may change. Details are texts in the message, and are for what
// the code does not say: the topic, broker or offsets, the command to run, or which of several causes it is.
package healthreport
