package recovery

import (
	"net"
	"path/filepath"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/hostname"
)

// FormerListeners returns the hosts that a node has advertised, as far as its directories tell. Those of the broker come first.
// It takes no lock and passes over what it cannot read, because the start reports that.
func FormerListeners(fsys vfs.FS, node *config.Node) (former []metadata.Listener) {
	log := filepath.Join(node.MetadataLogDir, model.ClusterMetadataTopic+"-0")
	// A log without a cluster id has only been formatted, so nobody has seen its addresses.
	if stored, err := quorum.Salvage(fsys, log, node.ID); err == nil && stored.Image.ClusterID() != "" {
		former = hostname.Registered(stored.Image, node.ID)
	}
	add := func(listener, address string) {
		if host, _, err := net.SplitHostPort(address); err == nil {
			former = append(former, metadata.Listener{Name: listener, Host: host})
		}
	}
	for _, dir := range append([]string{node.MetadataLogDir}, node.LogDirs...) {
		if id, ok := readIdentity(fsys, dir); ok {
			add(node.InterBroker, id.Broker)
			add(node.ControllerListeners[0], id.Controller)
		}
	}
	return former
}
