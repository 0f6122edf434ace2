// Package authorizer decides whether a caller may perform an operation, by the rules of Kafka's StandardAuthorizer. It also
// validates new ACLs and applies filters to existing ones. The ACLs and their index belong to the metadata image, so this
// package keeps no copy of them. docs/reference/security.md describes the rules for users.
//
// Invariants (tests cite them):
//
//	authorizer.Z1  A super user may do everything. For other callers, any matching DENY wins over any matching ALLOW.
//	authorizer.Z2  allow.everyone.if.no.acl.found opens only resources that no ACL of any principal matches.
//	authorizer.Z3  Until the node has loaded the current ACLs, only super users are allowed.
//	authorizer.Z4  An allowed operation takes no lock and allocates nothing, unless the log level is debug.
//	authorizer.Z5  A client cannot fill the disk with audit lines or forge one. Every refusal is counted, logged or not.
//	authorizer.Z6  The ACLs of a caller's groups count like its own. No group makes a super user.
//	authorizer.Z7  A check (check.go) decides with the same function as a request, and is neither logged nor counted.
package authorizer
