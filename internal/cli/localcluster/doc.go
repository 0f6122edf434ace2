// Package localcluster holds kbroker cluster. It writes the configuration files of a new cluster, and runs its nodes as
// processes of this binary.
package localcluster
