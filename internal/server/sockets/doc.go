// Package sockets opens the sockets of a node's listeners, and holds them until a server takes them over.
package sockets
