package mirrors

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/mirrors"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
)

const propertiesHelp = "The properties are topics, topics.exclude, groups and groups.exclude, which are lists of names or regular expressions,\n" +
	"sync.interval.ms, bytes.per.second, tiered, start.from, and source.* for the client. With start.from, topics without\n" +
	"compaction begin at a time, at an age such as 6h, or with latest at their end."

// propertyFlags are the flags that give the properties of a mirror.
type propertyFlags struct {
	bootstrap, clientFile string
	pairsFlag             string
	pairs                 []string
}

func addPropertyFlags(c *cobra.Command, pairsFlag string) *propertyFlags {
	f := &propertyFlags{pairsFlag: pairsFlag}
	c.Flags().StringVar(&f.bootstrap, "from-bootstrap", "", "the bootstrap `servers` of the source, as this cluster's brokers reach them")
	c.Flags().StringVar(&f.clientFile, "from-command-config", "",
		"a Kafka client's properties `file` for the source; its login and certificates are stored in this cluster")
	c.Flags().StringArrayVar(&f.pairs, pairsFlag, nil, "a `property=value` of the mirror, repeatable; times and sizes may have units")
	return f
}

func (f *propertyFlags) properties() (metadata.MirrorProperties, error) {
	properties := metadata.MirrorProperties{}
	if f.clientFile != "" {
		client, err := config.ReadClientProperties(f.clientFile)
		if err == nil {
			client, err = clientconfig.ByValue(client)
		}
		if err != nil {
			return nil, command.Usagef("--from-command-config: %v", err)
		}
		for key, value := range client {
			properties[metadata.MirrorSourcePrefix+key] = value
		}
	}
	pairs, err := command.ParsePairs(f.pairsFlag, f.pairs)
	if err != nil { // Its text quotes the argument, which may be a secret.
		return nil, command.Usagef("each --%s must be of the form key=value", f.pairsFlag)
	}
	if f.bootstrap != "" {
		pairs = append(pairs, [2]string{metadata.MirrorBootstrapKey, f.bootstrap})
	}
	for _, pair := range pairs {
		properties[pair[0]] = normalize(pair[0], pair[1])
	}
	if _, err := properties.Parse(); err != nil {
		return nil, command.Usagef("%v", err)
	}
	return properties, nil
}

// normalize expands units and default ports. It returns any other value as it is.
func normalize(key, value string) string {
	switch key {
	case metadata.MirrorBootstrapKey:
		return strings.Join(command.SplitSeeds(value), ",")
	case "bytes.per.second":
		if n, err := command.ParseSize(value); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case metadata.MirrorStartKey:
		if at, err := command.ParseTime(value); err == nil {
			return at.UTC().Format(time.RFC3339Nano)
		}
		hasUnit := strings.TrimRight(value, "0123456789") == value // A bare number could be meant as a Unix time.
		if age, err := command.ParseDuration(value); err == nil && age > 0 && hasUnit {
			return time.Now().Add(-age).UTC().Format(time.RFC3339)
		}
	case "sync.interval.ms":
		if d, err := command.ParseDuration(value); err == nil {
			return strconv.FormatInt(d.Milliseconds(), 10)
		}
	}
	return value
}

func create(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME --from-bootstrap SERVERS", Short: "Begin to copy topics and group offsets from another cluster", Args: oneName,
		Long: "Create a mirror of any cluster from Kafka 2.1 on. It copies topics, configs, records and group offsets, and writes nothing\n" +
			"to the source. Its user there needs READ and DESCRIBE_CONFIGS on the topics, and DESCRIBE on the groups. A broker first\n" +
			"checks the address, the login and those permissions. The copies are read-only until they are promoted.\n" +
			"The command shows the size of the copy and the free space. If the copy does not fit, it warns but goes on, so try --dry-run first.\n\n" +
			propertiesHelp,
		Example: "  kbroker mirror create prod --from-bootstrap kafka:9092 --dry-run\n" +
			"  kbroker mirror create prod --from-bootstrap kafka:9093 --from-command-config kafka.properties --config 'topics=orders,billing-.*'",
	}
	r, flags := o.Remote(c), addPropertyFlags(c, "config")
	var a mirrorapi.CreateArguments
	c.Flags().BoolVar(&a.DryRun, "dry-run", false, "check the source and show what would be copied, with its size and time, and change nothing")
	c.Flags().BoolVar(&a.Adopt, "adopt", false, "keep the topics of this cluster that the source was promoted from, and continue them")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		a.Mirror = args[0]
		if a.Properties, err = flags.properties(); err != nil {
			return err
		}
		if a.Properties[metadata.MirrorBootstrapKey] == "" {
			return command.Usagef("--from-bootstrap must name the source, such as kafka:9092")
		}
		return r.Ask(c.Context(), func(ctx context.Context, cl *admin.Client) error {
			created, err := mirrors.Create(ctx, cl, a)
			if err != nil {
				return err
			}
			addFreeSpace(ctx, cl, created.Size)
			defer warnIfTooLarge(r, created.Size, a.Mirror, a.DryRun)
			return show(r, created, func(p *report) { p.created(&created) })
		})
	}
	return c
}

func (p *report) created(c *mirrorapi.Created) {
	if c.Existed {
		p.line("mirror %s exists already with these properties", c.Mirror)
		return
	}
	create, adopt := "created", "adopted"
	if c.DryRun {
		create, adopt = "dry run: would create", "would adopt"
	}
	p.line("%s mirror %s: %s, %s, %s", create, c.Mirror,
		output.Plural(len(c.Topics), "topic"), output.Plural(c.Partitions, "partition"), output.Plural(c.Groups, "group"))
	if len(c.Adopted) > 0 {
		p.line("%s %s: %s", adopt, output.Plural(len(c.Adopted), "topic"), mirrorapi.Some(c.Adopted))
	}
	p.size(c.Size, "the mirror existed already")
	if c.Link != nil && c.Link.BytesPerSecond > 0 {
		p.notes(describeLink(c.Link))
	}
	p.notes(c.Notes...)
}

func alter(o command.Options) *cobra.Command {
	c := &cobra.Command{
		Use: "alter NAME", Short: "Change the properties of a mirror", Args: oneName,
		Long: "Change the properties of a mirror. A topic that is no longer selected is paused. --from-command-config replaces all settings\n" +
			"of the client. A new address or login is tried first, and with a new address the secrets must be given again.\n" +
			"A change of topics or topics.exclude shows the size of the topics that it adds, and warns if they do not fit.\n\n" + propertiesHelp,
		Example: "  kbroker mirror alter prod --set bytes.per.second=50MiB\n  kbroker mirror alter prod --from-command-config new.properties",
	}
	r, flags := o.Remote(c), addPropertyFlags(c, "set")
	var a mirrorapi.AlterArguments
	c.Flags().StringArrayVar(&a.Delete, "delete", nil, "return a `property` to its default, repeatable")
	c.Flags().BoolVar(&a.DryRun, "dry-run", false, "check the change and show which topics it would add, with their size, and change nothing")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		a.Mirror, a.ReplaceClient = args[0], flags.clientFile != ""
		if a.Set, err = flags.properties(); err != nil {
			return err
		}
		if len(a.Set)+len(a.Delete) == 0 && !a.ReplaceClient {
			return command.Usagef("nothing to change: give --set, --delete, --from-bootstrap or --from-command-config")
		}
		return r.Ask(c.Context(), func(ctx context.Context, cl *admin.Client) error {
			altered, err := mirrors.Alter(ctx, cl, a)
			if err != nil {
				return err
			}
			addFreeSpace(ctx, cl, altered.Size)
			defer warnIfTooLarge(r, altered.Size, a.Mirror, a.DryRun)
			result := alteration{
				Mirror: a.Mirror, DryRun: a.DryRun, Paused: altered.Topics, Added: altered.Added, Size: altered.Size, SizeError: altered.SizeError,
			}
			return show(r, result, func(p *report) { p.altered(&result, a.MayAddTopics()) })
		})
	}
	return c
}

// alteration is what alter --json writes.
type alteration struct {
	Mirror    string          `json:"mirror"`
	DryRun    bool            `json:"dryRun,omitempty"`
	Paused    []string        `json:"paused"`
	Added     []string        `json:"added,omitempty"`
	Size      *mirrorapi.Size `json:"size,omitempty"`
	SizeError string          `json:"sizeError,omitempty"`
}

func (p *report) altered(a *alteration, mayAddTopics bool) {
	alter, pause, add := "altered", "paused", "added"
	if a.DryRun {
		alter, pause, add = "dry run: would alter", "would pause", "would add"
	}
	p.line("%s mirror %s", alter, a.Mirror)
	if len(a.Paused) > 0 {
		p.line("%s the topics that it no longer selects: %s", pause, mirrorapi.Some(a.Paused))
	}
	switch {
	case len(a.Added) > 0:
		p.line("%s %s: %s", add, output.Plural(len(a.Added), "topic"), mirrorapi.Some(a.Added))
		p.size(a.Size, "")
	case mayAddTopics && a.Size == nil:
		p.size(nil, a.SizeError)
	case mayAddTopics:
		p.line("%s no topic", add)
	}
}
