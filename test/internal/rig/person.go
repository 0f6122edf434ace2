package rig

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
)

// keysOfPerson returns a person's key as plain JSON, in Connect's envelope, with a window, and in the store of a join. The field is not
// named id, because an erasure refuses a whole key of that name in several topics, where it may stand for different things.
func keysOfPerson(id string) [][]byte {
	return [][]byte{
		fmt.Appendf(nil, `{"region": "eu", "customer": %s}`, id),
		fmt.Appendf(nil, `{"schema":{"type":"struct"},"payload":{"customer":%s}}`, id),
		binary.BigEndian.AppendUint64(fmt.Appendf(nil, `{"customer":%s}`, id), uint64(time.Now().UnixMilli())),
		fmt.Appendf(binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMilli())), "\x01"+`{"customer":%s}`, id),
	}
}

// ErasePerson writes two people to a local and a tiered topic, and erases one by a field of the key or the value. It calls meanwhile
// once the tombstones are written. As soon as there is a receipt, no file may have that person's value, and
// the other person must have all of theirs.
func (c *Cluster) ErasePerson(meanwhile func()) {
	const erased, kept = "7", "70"
	prefix, keysEach := fmt.Sprint("people-", len(c.history)), 0
	valueOf := func(id string) []byte { return fmt.Appendf(nil, `{"address":"%s","customer":%s}`, prefix, id) }
	inValue := len(c.history)%2 == 0
	var topics []*Topic
	for i, configs := range []string{Compacted, Tiered + Compacted} {
		t := c.CreateTopic(TopicKind{Name: fmt.Sprint(prefix, "-", i), Partitions: 1, Configs: configs})
		for _, id := range []string{erased, kept} {
			for _, key := range keysOfPerson(id) {
				c.Must(t.Producer.ProduceSync(c.Ctx, kgo.KeySliceRecord(key, valueOf(id))).FirstErr())
			}
		}
		t.Producer.Close()
		topics, keysEach = append(topics, t), keysEach+len(keysOfPerson(kept))
		c.AwaitCommand("compaction", "run", t.Name, "--wait") // This brings the values into the store.
	}
	cl, err := c.NewClient(kgo.ClientID("kbroker-cli"))
	c.Must(err)
	defer cl.Close()
	requestFor := func(id string) *keys.Request {
		selector, err := keyview.NewSelector(keyview.Query{Field: "customer", Values: []string{id}, InValue: inValue})
		c.Must(err)
		return &keys.Request{Client: admin.New(cl), Patterns: []string{prefix + "-.*"}, Selector: selector, Patience: Patience}
	}
	if !errors.Is(c.searchFor(valueOf(erased)), ErrWrongData) {
		c.Must(errors.New("the search of all files misses a value that was just written"))
	}
	c.Notef("  erase a person from %s-*", prefix)
	c.awaitReceipt(requestFor(erased), meanwhile)
	c.Must(c.searchFor(valueOf(erased)))
	c.Await("the keys of the other person", func(ctx context.Context) error {
		found, err := requestFor(kept).Find(ctx)
		if err != nil || !found.Complete {
			return errors.Join(err, errors.New("the search is incomplete"))
		}
		if values := found.Topics[0].Values() + found.Topics[1].Values(); values != keysEach {
			return Wrongf("the other person has %d of %d values", values, keysEach)
		}
		return nil
	})
	for _, t := range topics {
		t.Delete()
	}
}

func (c *Cluster) awaitReceipt(request *keys.Request, meanwhile func()) {
	var receipt *keys.Receipt
	c.Await("the tombstones of a person", func(ctx context.Context) error {
		plan, err := request.Plan(ctx, true)
		if err != nil {
			return err
		}
		receipt, err = plan.Receipt, request.Begin(ctx, plan)
		for _, e := range receipt.Topics {
			if e.Problem != "" {
				err = errors.Join(err, errors.New(e.Problem))
			}
		}
		return errors.Join(err, request.Compact(ctx, receipt))
	})
	meanwhile()
	c.Await("the receipt for a person", func(ctx context.Context) error {
		err := request.Continue(ctx, receipt)
		if c.erasures.removeKept(receipt.Obstacles); err != nil || receipt.Receipt == "" {
			return errors.Join(err, fmt.Errorf("in the way: %v", receipt.Obstacles))
		}
		if !receipt.Erased {
			return Wrongf("the receipt says: %s", receipt.Summary)
		}
		return nil
	})
}

// searchFor fails with ErrWrongData if a disk or the store has a value.
func (c *Cluster) searchFor(value []byte) error {
	return c.eachFile(func(path string) error {
		content, err := os.ReadFile(path)
		if bytes.Contains(content, value) {
			return Wrongf("%s has the erased value %s", c.Relative(path), value)
		}
		return err
	})
}
