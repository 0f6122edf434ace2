package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fillerInterval is a little longer than segment.ms, because Apache Kafka rolls a segment only on an append.
const fillerInterval = 600 * time.Millisecond

// fill writes to the topics that are still to be cleaned until ctx ends.
func (p *play) fill(ctx context.Context) error {
	for {
		err := p.fillWithRetries(context.WithoutCancel(ctx), p.uncleanedTopics())
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(fillerInterval):
		}
	}
}

// fillWithRetries outlasts a coordinator that is still loading, or that was killed and has not been replaced yet.
func (p *play) fillWithRetries(ctx context.Context, topics []string) error {
	return p.until(ctx, fmt.Sprintf("%v take writes", topics), func() error { return p.fillOnce(ctx, topics) })
}

// fillOnce appends to topics, so that their segments end and can be cleaned. It has few keys, and leaves no producer ids in the topics
// that brokers would have to remember.
func (p *play) fillOnce(ctx context.Context, topics []string) error {
	p.filled++
	var records []*kgo.Record
	for _, t := range topics {
		var err error
		switch t {
		case offsetsTopic:
			err = p.commitOffset(ctx, fillerKey, int64(p.filled))
		case transactionsTopic:
			err = p.renewProducer(ctx)
		default:
			records = append(records, recordOf(t, fmt.Sprintf("%s-%d=%d", fillerKey, p.filled%3, p.filled)))
		}
		if err != nil {
			return err
		}
	}
	return p.client.ProduceSync(ctx, records...).FirstErr()
}

// renewProducer gives a transactional id a new epoch.
func (c *cluster) renewProducer(ctx context.Context) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = kmsg.StringPtr(fillerKey), 60_000
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
