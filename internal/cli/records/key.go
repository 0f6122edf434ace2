package records

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

// KeyCommand returns kbroker key.
func KeyCommand(o command.Options) *cobra.Command {
	return command.Group("key", "Look up, find and erase keys", keyGet(o), keyFind(o), keyErase(o), keyVerify(o))
}

// keyFlags say how the text of a key becomes its bytes.
type keyFlags struct {
	format string
	schema encodeFlags
}

func (f *keyFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.format, "key-format", "text", "how the key is written: text, hex, base64, int, long or uuid")
	command.OneOf(c, "key-format", keyview.Formats...)
	f.schema.register(c, schemas.Key)
}

// encoders returns those of --key-schema, or nil without that flag.
func (f *keyFlags) encoders(ctx context.Context, r *transfer) (encoders schemas.KeyEncoders, _ error) {
	if err := f.schema.check(r); err != nil || f.schema.schema == "" {
		return nil, err
	}
	if f.format != "text" {
		return nil, command.Usagef("--key-schema takes the key as JSON, so it needs no --key-format")
	}
	err := r.AskRegistry(ctx, func(ctx context.Context, registry *schemas.Client) (err error) {
		subject, version := schemas.SplitVersion(f.schema.schema)
		encoders, err = registry.NewKeyEncoders(ctx, subject, version, f.schema.message)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("--key-schema: %w", err)
	}
	return encoders, nil
}

// encode returns the encodings of a key: one for each version of its schema that it fits.
func (f *keyFlags) encode(ctx context.Context, r *transfer, text string) ([][]byte, error) {
	encoders, err := f.encoders(ctx, r)
	if err != nil {
		return nil, err
	}
	key, err := keyview.Parse(f.format, text)
	if err != nil {
		return nil, command.Usagef("%v", err)
	}
	if encoders == nil {
		return [][]byte{key}, nil
	}
	encodings, err := encoders.Encode(key)
	if err != nil {
		return nil, command.Usagef("the key: %v", err)
	}
	return encodings, nil
}

// getFlags holds the flags of key get.
type getFlags struct {
	key        keyFlags
	print      printFlags
	partitions []int32
}

func keyGet(o command.Options) *cobra.Command {
	var f getFlags
	c := &cobra.Command{
		Use: "get TOPIC KEY", Short: "Print the newest committed value of a key", Args: command.Args(2, 2, "a topic and a key"),
		Long: "Search all partitions for a key, and print the value that a read_committed consumer would end with. If several\n" +
			"partitions have one, the command prints the one with the latest timestamp and names the others on standard error.\n" +
			"On Apache Kafka it reads the whole topic. Unless --timeout is given, it goes on for as long as it makes progress.\n" +
			"Keys are compared byte for byte. --key-schema without a version encodes the key in every version of the subject that it\n" +
			"fits, soft-deleted ones too. kbroker key find compares decoded keys instead.\n\n" +
			"The exit code is 0 if the key has a value, 3 if it has none or is deleted, and 4 if not all partitions could be searched\n" +
			"or an open transaction hides the only records that may give it one.\n\n" +
			layoutHelp,
		Example: "  kbroker key get customers alice\n  kbroker key get counts 000000000000002a --key-format hex --format value\n" +
			"  kbroker key get orders '{\"id\": 7}' --key-schema orders-key --decode --json",
	}
	r := newTransfer(o, c)
	r.Complete(c, 1, command.TopicNames)
	f.key.register(c)
	f.print.register(c, "text")
	partitionsFlag(c, &f.partitions)
	r.RegistryFlag(c)
	c.RunE = func(c *cobra.Command, a []string) error { return r.getKey(c.Context(), &f, a[0], a[1]) }
	return c
}

func (r *transfer) getKey(ctx context.Context, f *getFlags, name, text string) error {
	if r.Given("registry") && !f.print.decode && f.key.schema.schema == "" {
		return command.Usagef("--registry needs --decode or --key-schema")
	}
	encodings, err := f.key.encode(ctx, r, text)
	if err != nil {
		return err
	}
	var recordJSON bytes.Buffer
	to := r.Out
	if r.JSON {
		f.print.format, to = "json", &recordJSON
	}
	out, err := r.newPrinter(ctx, &f.print, to)
	if err != nil {
		return err
	}
	defer out.close()
	topic, err := r.openTopic(ctx, name, f.partitions)
	if err != nil {
		return err
	}
	defer topic.Client.Kgo.Close()
	ctx, cancel := r.LimitIfGiven(ctx)
	defer cancel()
	res, err := topic.Get(ctx, encodings...)
	if err == nil && res.Record != nil {
		err = out.printAll(ctx, []*kgo.Record{topic.ClientRecord(res)})
	}
	if err == nil && r.JSON {
		err = output.WriteJSON(r.Out, keyReport{res.Record != nil, len(res.Gaps) == 0 && !res.Pending, recordJSON.Bytes(), res})
	}
	if err != nil {
		return command.Explain(err)
	}
	return r.concludeGet(name, res)
}

// keyReport is what key get --json writes.
type keyReport struct {
	Found    bool            `json:"found"`
	Complete bool            `json:"complete"`
	Newest   json.RawMessage `json:"record"`
	*keys.Result
}

// openTopic connects. The caller closes the client.
func (r *transfer) openTopic(ctx context.Context, name string, partitions []int32) (*keys.Topic, error) {
	cl, err := r.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &keys.Topic{Client: r.AdminClient(cl), Name: name, Partitions: partitions, Patience: r.Timeout}, nil
}

// concludeGet says what the record does not show, and chooses the exit code.
func (r *transfer) concludeGet(topic string, res *keys.Result) error {
	var places []string
	for _, p := range res.Places {
		kind := map[bool]string{false: "value", true: "tombstone"}[p.Tombstone]
		places = append(places, fmt.Sprintf("%s at %s-%d@%d (%s)", kind, topic, p.Partition, p.Offset, output.Time(time.UnixMilli(p.Timestamp))))
	}
	r.warnOfTransactions(topic, res.Unstable)
	if len(res.Unconfirmed) > 0 {
		r.Warnf("the value may be outdated if the disks come from a backup: %s-%d: %s", topic, res.Unconfirmed[0].Partition, res.Unconfirmed[0].Reason)
	}
	if res.Split {
		where := "partitions"
		if res.Places[0].Partition == res.Places[len(places)-1].Partition {
			where = "versions of its schema"
		}
		r.Warnf("the key is in several %s, which compaction keeps apart: %s", where, admin.Abridge(places))
	}
	switch {
	case len(res.Gaps) > 0:
		return &command.ExitError{Code: command.ExitIncomplete, Err: res.Gaps.Err(topic)}
	case res.Record != nil:
		return nil
	case res.Pending:
		return &command.ExitError{Code: command.ExitIncomplete, Err: errors.New(
			"the key has a record that is not visible yet; try again when the transaction has ended")}
	case len(places) > 0:
		return &command.ExitError{Code: command.ExitNotFound, Err: fmt.Errorf("the key is deleted: %s", admin.Abridge(places))}
	}
	return &command.ExitError{Code: command.ExitNotFound, Err: fmt.Errorf(
		"the key was not found in topic %s; kbroker key find also searches for other encodings of it", topic)}
}

func (r *transfer) warnOfTransactions(topic string, unstable []int32) {
	var names []string
	for _, p := range unstable {
		names = append(names, fmt.Sprintf("%s-%d", topic, p))
	}
	r.warnOfHeld(names)
}

func (r *transfer) warnOfHeld(partitions []string) {
	if len(partitions) > 0 {
		r.Warnf("an open transaction hides the last records of %s; see kbroker transaction list", admin.AbridgePartitions(partitions))
	}
}
