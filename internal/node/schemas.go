package node

import (
	"github.com/kbroker/kbroker/internal/node/schemas"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/schema/rest"
	"github.com/kbroker/kbroker/internal/server/api"
)

// listenForSchemas opens schema.registry.listener, which answers 503 until the node has started.
func (n *Node) listenForSchemas() (err error) {
	if !n.o.Config.ServesSchemaRegistry() {
		return nil
	}
	n.schemaListener, err = schemas.Listen(schemas.ListenerOptions{
		Config: n.o.Config, Listen: n.o.Listen, SASL: n.sasl, Certificates: n.certificates, Metrics: n.o.Registry,
		AuditLog: n.auditLog, Logger: n.log.Named("schemas"),
		Backend: func() rest.Backend {
			if !n.health.Started.Load() {
				return nil
			}
			return n.schemas
		},
	})
	return err
}

// hostSchemas starts the schema registry if this broker serves it.
func (n *Node) hostSchemas(authorizer api.Authorizer) (host *schemas.Host, err error) {
	host = schemas.NewHost(schemas.HostOptions{
		Registry: registry.Options{
			NodeID: n.o.Config.Node.ID, Config: n.settings.Current, Image: n.image, Allowed: authorizer.Allowed,
			BeforeChange: n.rollback.BeforeSchemaChange,
			Log:          n.broker.CoordinatorLog(), Memory: n.schemaMemory, AuditLog: n.auditLog, Logger: n.log.Named("schemas"),
		},
		Broker: n.broker, Groups: n.groups, Links: n.links, Subscribe: n.metadata.Subscribe, Run: n.run,
		Problems: &n.problems, Metrics: n.o.Registry,
	})
	if n.schemaListener != nil {
		n.schemas, err = host.Start()
	}
	return host, err
}

// SchemaRegistryURL returns the address at which this machine reaches the node's schema registry. It is empty if that is off.
func (n *Node) SchemaRegistryURL() string {
	c := n.o.Config.SchemaRegistry
	switch {
	case n.schemaListener == nil:
		return ""
	case c.TLS:
		return "https://" + browsableAddress(c.Listener, n.schemaListener.Addr)
	}
	return "http://" + browsableAddress(c.Listener, n.schemaListener.Addr)
}
