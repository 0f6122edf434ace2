package chaos

import (
	"context"
	"strings"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// leaveTier takes the tiered topics out of the tier while a node crashes, and tiers them again. The node may miss all of that.
func (c *chaos) leaveTier(n *kafka.Node) {
	c.eachTiered(func(t *topic) { c.alter(t.name, "remote.log.leave=download", "remote.log.leave=download") })
	c.kill(n)
	c.eachTiered((*topic).leaveTier)
	if c.progress(); c.coin() {
		defer c.start(n)
	} else {
		c.start(n)
		c.verify()
	}
	c.eachTiered(func(t *topic) { c.alter(t.name, tiered, t.configs) })
}

func (t *topic) leaveTier() {
	t.c.await("the download of "+t.name, func(ctx context.Context) error {
		_, err := t.c.command(ctx, "tier", "leave", t.name)
		return err
	})
}

func (c *chaos) eachTiered(do func(*topic)) {
	for _, t := range c.topics {
		if strings.Contains(t.configs, tiered) {
			do(t)
		}
	}
}
