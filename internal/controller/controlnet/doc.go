// Package controlnet connects this node to the cluster's controllers. It finds the active controller and carries raft messages,
// metadata fetches and forwarded requests. It decides nothing and accepts no connections; internal/server/api passes incoming
// messages to it.
//
//	internal/controller/quorum  --Transport--> RaftMessages  --> other controllers --Inbox--> internal/controller/quorum
//	quorum.Observer  --Metadata---> FetchMetadata --+
//	kraft/follow     --KRaft------> Kafka's Fetch --+
//	internal/broker  --Router-----> own requests  --+--> the active controller, found by the Directory
//	internal/server  --Router-----> Envelope      --+
//
// A request for the active controller is retried until its deadline, through elections and broken connections. So, as in Apache
// Kafka, an attempt whose answer was lost may already have made the change.
package controlnet
