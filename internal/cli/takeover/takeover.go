package takeover

import (
	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/command"
)

// Command returns kbroker takeover.
func Command(o command.Options) *cobra.Command {
	subs := []*cobra.Command{checkCommand(o), statusCommand(o), repairCommand(o), controllersCommand(o)}
	c := command.Group("takeover", "Take over an Apache Kafka cluster in place, or give it back", append(subs, o.Takeover...)...)
	c.Long = "Take over an Apache Kafka cluster without copying its data. kbroker replaces one broker after the other on the same\n" +
		"directories, and the controllers last."
	return c
}
