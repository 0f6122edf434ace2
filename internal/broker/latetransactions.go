package broker

import (
	"fmt"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// TransactionProblems names the partitions that kbroker_partitions_with_late_transactions counts, for kbroker health.
func (b *Broker) TransactionProblems() []model.Problem {
	const maxNamed = 10
	now := time.Now()
	longest := b.Config().Transactions.MaxTimeout + lateTransactionBuffer
	var late []string
	for r := range b.replicas {
		if r.state() == "leader" && r.Log().HasLateTransaction(now, longest) {
			late = append(late, r.Name.String())
		}
	}
	if len(late) == 0 {
		return nil
	}
	lists.Sort(late)
	if len(late) > maxNamed {
		late = append(late[:maxNamed], fmt.Sprintf("and %d more", len(late)-maxNamed))
	}
	return []model.Problem{{Code: "transaction-hanging", Warning: true, Check: "partitions", Message: fmt.Sprintf(
		"a transaction has been open for longer than transaction.max.timeout.ms in %s, so read_committed consumers and compaction "+
			"stop there; kbroker transaction hanging shows how to abort it", strings.Join(late, ", "))}}
}
