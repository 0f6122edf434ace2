package txncoord

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Usage returns the estimated memory that counts against transaction.coordinator.max.bytes, and that limit.
func (c *Coordinator) Usage() (used, limit int64) { return c.memory.Fullest(), c.limit() }

func (c *Coordinator) limit() int64 { return c.share.Limit(c.maxBytes) }

// Problems says which transactions cannot complete, and whether new transactional ids are refused. It answers from memory.
func (c *Coordinator) Problems() []model.Problem {
	problems := c.sender.stuck.Problems("transaction-waiting", "coordinators",
		"a decided transaction cannot complete, so its producer and read_committed consumers wait", "bring that partition's replicas back")
	if c.memory.Fullest() >= c.limit() {
		problems = append(problems, model.Problem{Code: "transaction-coordinator-full", Warning: true, Check: "coordinators",
			Message: fmt.Sprintf("a transaction coordinator has reached transaction.coordinator.max.bytes (%d) and refuses new "+
				"transactional ids; reuse ids, lower transactional.id.expiration.ms, or raise the limit and restart the brokers", c.limit())})
	}
	return problems
}
