// Package protection decides what a topic with deletion.protection.enable=true refuses, and which configs no AlterConfigs request may
// leave out. The package does no I/O.
//
// A topic inherits defaults from the brokers' files, which a dedicated controller does not have. So the broker that receives a request
// judges it with its own file, and the controller judges it again with the newest metadata.
//
// Invariants:
//
//	protection.D1  No accepted change of configs makes a protected topic discard more, whichever broker leads it.
//	protection.D2  The change that ends the protection changes no other config of the topic.
//	protection.D3  No topic discards more because an AlterConfigs request has left a config out.
package protection
