package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/mirror/survey"
	"github.com/kbroker/kbroker/internal/mirror/syncer"
	"github.com/kbroker/kbroker/internal/security/auditlog"
)

// connect returns a client that has reached the source, and the source's id. The caller closes the client.
func (s *Service) connect(ctx context.Context, name string, properties metadata.MirrorProperties) (*survey.Client, string, error) {
	client, err := survey.New(name, properties, s.o.Dial)
	if err != nil {
		return nil, "", mirrorapi.Refuse("%v", err)
	}
	clusterID, err := client.Identify(ctx)
	if err == nil && clusterID == s.o.Image().ClusterID() {
		err = fmt.Errorf("the source is this cluster, or has the same id %s; give the address of another cluster", clusterID)
	}
	if err != nil {
		client.Close()
		return nil, "", mirrorapi.Refuse("%v", err)
	}
	return client, clusterID, nil
}

// creation is one request to create a mirror.
type creation struct {
	mirrorapi.CreateArguments
	cluster *cluster
	source  *survey.Client
	// local has the mirror as it will be, without an id.
	local    plan.Local
	snapshot *plan.Snapshot
	adopted  []mirrorapi.TopicEnds
	report   mirrorapi.Created
}

func (s *Service) create(ctx context.Context, who operation.Caller, a mirrorapi.CreateArguments) (_ mirrorapi.Created, err error) {
	c := &creation{CreateArguments: a, cluster: s.cluster, local: plan.Local{Image: s.o.Image()}}
	c.report = mirrorapi.Created{Mirror: a.Mirror, DryRun: a.DryRun, Topics: []string{}, Adopted: []string{}, Notes: []string{}}
	if !a.DryRun {
		defer func() {
			s.audit(who, "CreateMirror", a.Mirror, auditlog.Details{"properties": a.Properties.Shown(), "adopted": c.report.Adopted}, err)
		}()
	}
	if err := c.checkArguments(); err != nil || c.report.Existed {
		return c.report, err
	}
	if c.source, c.report.SourceClusterID, err = s.connect(ctx, a.Mirror, a.Properties); err != nil {
		return c.report, err
	}
	defer c.source.Close()
	for _, check := range []func(context.Context) error{c.readSource, c.checkPermissions, c.checkExisting} {
		if err := check(ctx); err != nil {
			return c.report, mirrorapi.Refuse("%v", err)
		}
	}
	change, err := c.validChange(ctx)
	if err != nil {
		return c.report, err
	}
	if c.describeSource(ctx); !a.DryRun {
		_, err = s.commit(ctx, c.local.Mirror, change)
	}
	return c.report, err
}

func (c *creation) checkArguments() error {
	if err := c.local.Image.Policy().RequireOwnControllers("mirrors"); err != nil {
		return mirrorapi.Refuse("%v", err)
	}
	if err := model.CheckTopicName(c.Mirror); err != nil {
		return mirrorapi.Refuse("a mirror is named like a topic: %v", err)
	}
	settings, err := c.Properties.Parse()
	switch existing := c.local.Image.Mirror(c.Mirror); {
	case err != nil:
		return mirrorapi.Refuse("%v", err)
	case existing == nil:
		c.local.Mirror = &metadata.Mirror{MirrorRecord: metadata.MirrorRecord{Name: c.Mirror, Properties: c.Properties}, Settings: settings}
	case maps.Equal(existing.Properties, c.Properties):
		c.report.Existed, c.report.SourceClusterID = true, existing.SourceClusterID
	default:
		return mirrorapi.Refuse("mirror %s exists with other properties; change them with 'kbroker mirror alter'", c.Mirror)
	}
	return nil
}

func (c *creation) notef(format string, args ...any) {
	c.report.Notes = append(c.report.Notes, fmt.Sprintf(format, args...))
}

// readSource only notes a broker that does not answer, because it may be restarting.
func (c *creation) readSource(ctx context.Context) (err error) {
	failures, anyAnswers := c.source.CheckBrokers(ctx, c.report.SourceClusterID)
	for _, failure := range failures {
		if !anyAnswers {
			return failure
		}
		c.notef("%v", failure)
	}
	c.snapshot, err = c.source.Read(ctx, survey.Query{
		ClusterID: c.report.SourceClusterID, Topic: c.local.Selects, Group: c.local.Mirror.Settings.SelectsGroup,
		Configs: func(string, int) bool { return true }, Starts: true,
	})
	if err != nil {
		return err
	}
	for _, name := range lists.SortedKeys(c.snapshot.Topics) {
		if errors.Is(c.snapshot.Topics[name].Err, kerr.UnknownTopicOrPartition) && c.local.Image.Topic(name) == nil {
			delete(c.snapshot.Topics, name)
			c.notef("the source is just creating or deleting topic %s; it is copied later if it exists then", name)
		}
	}
	return nil
}

func (c *creation) checkPermissions(ctx context.Context) error {
	unreadable, err := c.source.Unreadable(ctx, c.snapshot)
	if err != nil {
		return err
	}
	undescribed := slices.DeleteFunc(lists.SortedKeys(c.snapshot.Topics), func(name string) bool {
		return !errors.Is(c.snapshot.Topics[name].Err, survey.ErrPermission)
	})
	var missing []string
	if len(unreadable) > 0 {
		missing = append(missing, "READ on the topics "+mirrorapi.Some(unreadable))
	}
	if len(undescribed) > 0 {
		missing = append(missing, "DESCRIBE_CONFIGS on the topics "+mirrorapi.Some(undescribed))
	}
	if len(missing) > 0 {
		return fmt.Errorf("the mirror's user lacks permissions in the source. Grant them, or add the topics to topics.exclude:%s",
			mirrorapi.SomeLines(missing))
	}
	if errors.Is(c.snapshot.GroupsErr, survey.ErrPermission) {
		return c.snapshot.GroupsErr
	}
	return nil
}

// checkExisting refuses the topics that exist here, unless all can be adopted.
func (c *creation) checkExisting(ctx context.Context) error {
	img := c.local.Image
	existing := slices.DeleteFunc(lists.SortedKeys(c.snapshot.Topics), func(name string) bool { return img.Topic(name) == nil })
	if len(existing) == 0 {
		return nil
	}
	if !c.Adopt {
		return fmt.Errorf("these topics exist in this cluster already: %s. Add them to topics.exclude, or delete them "+
			"if nobody needs their records. If the source was promoted from this cluster, use --adopt", mirrorapi.Some(existing))
	}
	promotions, err := c.source.Promotions(ctx, img.ClusterID())
	if err != nil {
		return fmt.Errorf("--adopt needs a source that runs kbroker, and the permission DESCRIBE on that cluster: %w", err)
	}
	logs := c.cluster.Logs(ctx, img, mirrorapi.LogsArguments{})
	var obstacles, unfit, tiered []string
	for _, name := range existing {
		if first := promotions[name].Mirror; first != "" {
			return fmt.Errorf("the source still mirrors this cluster; run 'kbroker mirror delete %s' there first", first)
		}
		if against := plan.AgainstAdoption(img.Topic(name), logs, promotions[name]); len(against) > 0 {
			obstacles, unfit = append(obstacles, against...), append(unfit, name)
		} else if c.tieredAndCompacted(img.Topic(name)) {
			tiered = append(tiered, name)
		}
	}
	if len(obstacles)+len(tiered) > 0 {
		return adoptionRefusal(obstacles, tiered, img.HasSchemaRegistry() && slices.Contains(unfit, model.SchemasTopic))
	}
	for _, name := range existing {
		ends := plan.EndsOf(img.Topic(name), logs)
		ends.SourceID = promotions[name].ID
		c.adopted = append(c.adopted, ends)
	}
	c.report.Adopted = existing
	return nil
}

func (c *creation) tieredAndCompacted(t *metadata.Topic) bool {
	settings, err := c.cluster.Config().StoredTopic(c.local.Image.Config(metadata.ResourceTopic, t.Name))
	return err == nil && t.Tiered() && settings.CleanupCompact
}

// adoptionRefusal names all that has to be done at once, because the operator has no second site meanwhile.
func adoptionRefusal(obstacles, tiered []string, registryInTheWay bool) error {
	text := "nothing has changed, because some topics cannot be adopted."
	if len(tiered) > 0 {
		text += " Run 'kbroker tier leave TOPIC' for each topic that is both tiered and compacted: " + strings.Join(tiered, ", ") + "."
	}
	if len(obstacles) > 0 {
		text += " For the topics below, save the records that only this cluster has with 'kbroker copy --offset', delete the topics here, " +
			"and run the command again:" + mirrorapi.SomeLines(obstacles) +
			"\nA topic that is copied anew loses its local settings, such as tiered storage and flush.messages. " +
			"Note them with 'kbroker topic describe', and set them again with 'kbroker topic alter'."
	}
	if registryInTheWay {
		text += "\nTo delete _schemas, first restart all brokers of this cluster without schema.registry.listener. " +
			"Set it again and restart them once the mirror exists."
	}
	return errors.New(strings.TrimSuffix(text, "."))
}

// validChange returns the change that creates the mirror with its first topics, once the controller has found all topics valid.
func (c *creation) validChange(ctx context.Context) (mirrorapi.Change, error) {
	topics, skipped := plan.Topics(c.snapshot, c.local, plan.NewConfigs(c.cluster.Config()))
	maps.DeleteFunc(skipped, func(_, reason string) bool { return reason == plan.Clash }) // Those are adopted.
	change := mirrorapi.Change{
		Create: &mirrorapi.NewMirror{SourceClusterID: c.report.SourceClusterID, Properties: c.Properties, Adopt: c.adopted}, ValidateOnly: true,
	}
	for i := 0; i == 0 || i < len(topics); i += syncer.TopicsPerChange {
		change.Copy = topics[i:min(i+syncer.TopicsPerChange, len(topics))]
		changed, err := c.cluster.Change(ctx, c.local.Mirror, change)
		if err != nil {
			return change, err
		}
		maps.Copy(skipped, changed.Refused)
	}
	var reasons []string
	for _, name := range lists.SortedKeys(skipped) {
		reasons = append(reasons, name+": "+skipped[name])
	}
	if len(reasons) > 0 {
		return change, mirrorapi.Refuse("some topics cannot be copied. Remove the cause, or add them to topics.exclude:%s", mirrorapi.SomeLines(reasons))
	}
	change.ValidateOnly, change.Copy = false, topics[:min(syncer.TopicsPerChange, len(topics))]
	return change, nil
}

func (c *creation) describeSource(ctx context.Context) {
	for _, name := range lists.SortedKeys(c.snapshot.Topics) {
		c.report.Topics = append(c.report.Topics, name)
		c.report.Partitions += len(c.snapshot.Topics[name].Ends)
	}
	c.report.Groups, c.report.Link = len(c.snapshot.Groups), c.source.MeasureLink(ctx)
	if open := c.source.OpenTransactions(ctx, c.snapshot); len(open) > 0 {
		c.notef("a transaction is open in %s, and nothing after it is copied until it ends; %s",
			mirrorapi.Some(open), mirrorapi.OpenTransactionAdvice)
	}
	replicas := settings.DefaultReplicas(c.cluster.Config(), c.local.Image)
	c.report.Size = estimate(ctx, c.source, c.snapshot, c.local.Mirror.Settings, c.adoptedEnds(), replicas)
	if c.local.Mirror.Settings.StartFrom != metadata.StartEarliest {
		c.notef("start.from leaves the older records of topics without compaction out; compacted topics are copied whole")
	}
	c.report.Notes = append(c.report.Notes, plan.NotCopied(c.snapshot, c.local, c.cluster.Config())...)
}

func (c *creation) adoptedEnds() map[string][]int64 {
	ends := map[string][]int64{}
	for i, name := range c.report.Adopted {
		ends[name] = c.adopted[i].Ends
	}
	return ends
}
