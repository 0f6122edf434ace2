// Package health tells the operator how a node is doing: whether it is ready, which problems it and the controllers
// have, whether its metadata log is intact, and how its replicas change.
package health
