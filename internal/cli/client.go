package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/clientapi"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

func clientCommand(o command.Options) *cobra.Command {
	return command.Group("client", "Show which clients use the cluster, and how much", clientList(o))
}

const clientSortNames = "in, out, requests, errors, producer-ids or connections"

// clientMeasures has the values of --sort.
var clientMeasures = map[string]func(admin.ClientRow) float64{
	"in":           func(r admin.ClientRow) float64 { return r.BytesIn },
	"out":          func(r admin.ClientRow) float64 { return r.BytesOut },
	"requests":     func(r admin.ClientRow) float64 { return r.Requests },
	"errors":       func(r admin.ClientRow) float64 { return r.Errors },
	"producer-ids": func(r admin.ClientRow) float64 { return r.ProducerIDs },
	"connections":  func(r admin.ClientRow) float64 { return float64(r.Connections) },
}

func clientList(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the clients of all brokers with their rates, the heaviest first", Args: command.Args(0, 0, "no argument"),
		Long: "List the clients of all brokers with their rates, the heaviest first.\n\n" +
			"A client that has left stays in the list for five minutes, with 0 connections.\nThe command needs DESCRIBE on the cluster.",
		Example: "  kbroker client list --top 10\n  kbroker client list --topic orders\n  kbroker client list --by host --sort producer-ids",
	}
	r := o.Remote(c)
	order := c.Flags().String("sort", "in", "sort by this `column`: "+clientSortNames)
	by := c.Flags().String("by", "client", "show one row for each `kind`: client, host or user")
	window := c.Flags().Duration("window", clientapi.DefaultWindow, "average the rates over this `duration`, from 10s to 5m")
	top := c.Flags().Int("top", 0, "show only this `number` of rows (default all)")
	topic := c.Flags().String("topic", "", "show only the clients that write to this `topic`; IN/S then counts only its records")
	c.RunE = func(c *cobra.Command, _ []string) error {
		measure := clientMeasures[strings.ToLower(*order)]
		if measure == nil {
			return command.Usagef("--sort %s: want %s", *order, clientSortNames)
		}
		grouping, err := admin.ParseClientGrouping(*by)
		if err != nil {
			return command.Usagef("--by %s: %v", *by, err)
		}
		if err := clientapi.CheckWindow(*window); err != nil {
			return command.Usagef("--window %v: %v", *window, err)
		}
		if *top < 0 {
			return command.Usagef("--top %d: want a positive number", *top)
		}
		if c.Flags().Changed("topic") && *topic == "" {
			return command.Usagef("--topic is empty: want the name of a topic")
		}
		return r.Ask(c.Context(), func(ctx context.Context, a *admin.Client) (err error) {
			var list *admin.ClientList
			if *topic == "" {
				list, err = admin.ListClients(ctx, a, *window, grouping)
			} else {
				list, err = admin.ListWriters(ctx, a, *topic, *window, grouping)
			}
			if err != nil {
				return err
			}
			lists.SortStableFunc(list.Clients, func(a, b admin.ClientRow) int { return cmp.Compare(measure(b), measure(a)) })
			if *top > 0 {
				list.Clients = list.Clients[:min(*top, len(list.Clients))]
			}
			if r.JSON {
				return output.WriteJSON(r.Out, list)
			}
			return showClients(r.Out, list.Clients, *by)
		})
	}
	return c
}

func showClients(w io.Writer, rows []admin.ClientRow, by string) error {
	names := map[string][]string{"client": {"USER", "HOST", "CLIENT"}, "host": {"USER", "HOST"}, "user": {"USER"}}[by]
	measures := []string{"CONNECTIONS", "IN/S", "OUT/S", "REQUESTS/S", "ERRORS/S", "PRODUCER-IDS/S", "SOFTWARE"}
	tab := output.NewTable(w, slices.Concat(names, measures)...)
	for _, r := range rows {
		cells := []any{r.User, r.Host, r.ClientID}[:len(names)]
		if r.Others {
			cells[len(cells)-1] = "(others)"
		}
		var software []string
		for _, s := range r.Software {
			software = append(software, s.Name+" "+s.Version)
		}
		tab.Row(append(cells, r.Connections, output.Size(int64(math.Ceil(r.BytesIn))), output.Size(int64(math.Ceil(r.BytesOut))),
			formatPerSecond(r.Requests), formatPerSecond(r.Errors), formatPerSecond(r.ProducerIDs), admin.Abridge(software))...)
	}
	return tab.Flush()
}

// formatPerSecond shows 0 only if nothing has happened.
func formatPerSecond(rate float64) string {
	if rate == 0 || rate >= 10 {
		return fmt.Sprintf("%.0f", rate)
	}
	return fmt.Sprintf("%.2f", max(rate, 0.01))
}
