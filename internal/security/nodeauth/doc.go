// Package nodeauth holds the credentials of one node: the certificates and SASL mechanisms of its listeners, and what it
// presents when it connects to other nodes.
package nodeauth
