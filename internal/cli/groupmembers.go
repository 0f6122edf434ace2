package cli

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// showMembers prints what each member has and, if the broker assigns, what it should have. A rebalance waits for the members
// whose epoch is behind.
func showMembers(r *command.Remote, d *admin.Group) error {
	tab := output.NewTable(r.Out, "MEMBER", "INSTANCE", "CLIENT", "PROTOCOL", "EPOCH", "ASSIGNED", "TARGET", "STANDBY")
	for _, m := range d.Members {
		epoch := ""
		if m.Epoch != 0 {
			epoch = fmt.Sprint(m.Epoch)
		}
		tab.Row(m.Member, m.Instance, m.Client+"@"+m.Host, m.Protocol, epoch, formatAssignment(m.Assigned),
			formatAssignment(m.Target), formatAssignment(m.Standby))
	}
	return tab.Flush()
}

// formatAssignment returns a text such as "orders:0,1 refunds:2".
func formatAssignment(assignment map[string][]int32) string {
	var topics []string
	for _, t := range lists.SortedKeys(assignment) {
		topics = append(topics, t+":"+strings.ReplaceAll(strings.Trim(fmt.Sprint(assignment[t]), "[]"), " ", ","))
	}
	return strings.Join(topics, " ")
}
