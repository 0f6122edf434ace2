package controller

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// isController reports whether a node is a member of the quorum, with or without a vote.
func (v *view) isController(id int32) bool {
	hasID := func(c *metadata.Controller) bool { return c.Member.Node() == id }
	return id == v.self.nodeID || slices.ContainsFunc(v.self.staticVoters, hasID) || slices.ContainsFunc(v.img.Controllers(), hasID)
}

// checkedByBroker reports whether another node has checked a change of configs against its own settings before it
// forwarded it.
func (v *view) checkedByBroker() bool {
	return v.who.Broker >= 0 && v.who.Broker != v.self.nodeID
}

// validateNodeConfig checks the dynamic configs that the named node is to have, or all nodes if the name is empty.
func (v *view) validateNodeConfig(name string, next map[string]string) error {
	current := v.img.Config(metadata.ResourceBroker, name)
	switch {
	case name == "" || name == strconv.Itoa(int(v.self.nodeID)):
		return v.cfg.ValidateBrokerChange(current, next, name != "")
	case v.checkedByBroker():
		return config.ValidateBrokerValues(current, next)
	}
	// A node skips the dynamic configs that break a rule, so the controller's settings stand in for the unknown
	// ones. They say nothing about the node's directories.
	others := maps.Clone(next)
	delete(others, metadata.CordonKey)
	cordonErr := config.ValidateCordonChange(current[metadata.CordonKey], next[metadata.CordonKey])
	if cordonErr != nil && v.cfg.ValidateBrokerChange(current, next, true) == nil {
		return nil // this node has the same directories
	}
	return cmp.Or(v.cfg.ValidateBrokerChange(current, others, true), cordonErr)
}
