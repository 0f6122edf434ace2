// Package registration is a broker's side of its dealings with the controller: registration, heartbeats and controlled shutdown, and the
// requests that carry the broker epoch (ISR changes, directory assignments, blocks of producer ids).
//
//	Register --> fenced --> Unfence --> serving, HeartbeatLoop --> ControlledShutdown --> silent
//	    ^                                   |
//	    +-- the controller forgot the broker
//
// Invariants:
//
//	registration.G1  The broker asks to be unfenced only after its logs are open and the controller knows which of them are lost or offline.
//	registration.G2  After ControlledShutdown is called, only it sends heartbeats. Each asks to shut down, and the broker does not
//	    register again.
//	registration.G3  At most one AlterPartition and one AssignReplicasToDirs request is in flight. Changes that arise meanwhile share the next one.
//	registration.G4  No producer id is handed out twice. A block belongs to one process, and its unused ids are lost when the process ends.
//
// Lock order: every lock here is a leaf. None is held during a request or a call to a replica, so a caller may hold any lock of its own
// around the methods that do not block.
package registration
