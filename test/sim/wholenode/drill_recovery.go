package wholenode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/node/recovery"
)

// recoveryDrills start clusters with kbroker recover.
func recoveryDrills() []Drill {
	return []Drill{
		{"node-recover-backup", (*lab).recoverBackup},
		{"node-recover-minority", (*lab).recoverMinority},
		{"node-recover-lagging", (*lab).recoverLagging},
	}
}

const shortWaitForBrokers = "controller.quorum.founding.timeout.ms=5000"

// startEitherCluster returns a running cluster with a static or a dynamic quorum, as the seed chooses.
func (l *lab) startEitherCluster(roles []string, settings ...string) *cluster {
	if l.coin() {
		return l.startDynamicCluster(roles, settings...)
	}
	return l.startCluster(roles, settings...)
}

// markForRecovery makes the calls of kbroker recover --yes, and returns what that prints.
func (m *machine) markForRecovery() (explanation string) {
	cfg := m.config()
	disk, err := recovery.Hold(m.disk, &cfg.Node)
	m.c.must("kbroker recover", err)
	contents, err := disk.Read()
	if err == nil {
		explanation, err = recovery.Explain(&cfg.Node, contents), disk.Mark(contents)
	}
	m.c.must("kbroker recover", errors.Join(err, disk.Release()))
	return explanation
}

// recoverAll recovers and starts all machines, and returns what the commands have printed.
func (c *cluster) recoverAll() (explanations string) {
	for _, m := range c.machines {
		explanations += m.markForRecovery()
	}
	c.start(c.shuffled(c.machines)...)
	return explanations
}

// recoverBackup recovers a backup of the controllers beside the running original, which also has a broker that is not restored.
// Both clusters go on with their own records, and the copy never calls the original.
func (l *lab) recoverBackup() {
	c := l.startEitherCluster([]string{combined, combined, combined, brokerOnly}, shortWaitForBrokers)
	c.createTopic(topic, l.shuffled(c.controllers()), "min.insync.replicas=2")
	c.write(topic)
	copied := c.restore(c.controllers()...)
	c.write(topic)
	copied.recoverAll()
	copied.write(topic)
	copied.awaitVoters()
	c.write(topic)
	for _, m := range copied.machines {
		m.verifyNeverCalled(c.machines)
	}
	if copied.clusterID() == c.clusterID() {
		l.fail("the recovered cluster has the id of the original")
	}
	if slices.ContainsFunc(l.lines(), func(line string) bool { return strings.Contains(line, "voters have lost their metadata log") }) {
		l.fail("a controller reports lost metadata logs, although the backup has them all")
	}
}

// recoverMinority recovers two of five controllers, one of which has missed a topic and its configuration. The command must name
// the partition that only a lost broker has.
func (l *lab) recoverMinority() {
	c := l.startEitherCluster(slices.Repeat([]string{combined}, 5))
	order := l.shuffled(c.machines)
	lagging, current, lost := order[0], order[1], order[2:]
	c.createTopic(topic, order[:3])
	c.createTopic("elsewhere", lost[:1])
	c.write(topic)
	c.write("elsewhere")
	l.stop(lagging)
	c.createTopic("later", order[1:3], "retention.ms=987654321")
	c.write(topic)
	c.write("later")
	for _, m := range lost {
		m.kill()
	}
	current.takeDown()
	c.forget(lost...)
	if !strings.Contains(c.recoverAll(), "elsewhere-0") {
		l.fail("kbroker recover does not say that elsewhere-0 is lost")
	}
	c.promises.giveUp("elsewhere", 0)
	c.write(topic)
	c.within(10*time.Second, "the newest configuration is in force", func() error {
		return c.administer(c.anyBroker(), func(ctx context.Context, a *admin.Client) error {
			return hasConfig(ctx, a, "later", "retention.ms", "987654321")
		})
	})
}

func hasConfig(ctx context.Context, a *admin.Client, topic, key, want string) error {
	described, err := a.Kadm.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return err
	}
	for _, config := range described[0].Configs {
		if config.Key == key && config.MaybeValue() == want {
			return nil
		}
	}
	return fmt.Errorf("%s lacks %s=%s", topic, key, want)
}

// recoverLagging recovers the brokers with a controller that has missed a topic and some elections.
func (l *lab) recoverLagging() {
	c := l.startEitherCluster(append(slices.Clone(threeControllers), brokerOnly), shortWaitForBrokers)
	voters, brokers := l.shuffled(c.controllers()), l.shuffled(c.brokers())
	c.createTopic(topic, brokers)
	c.write(topic)
	l.stop(voters[0])
	c.createTopic("later", brokers)
	for range 2 {
		l.stop(brokers[0])
		c.write(topic)
		l.start(brokers[0])
		c.settle(topic)
	}
	c.write(topic)
	c.write("later")
	before, err := c.describe(c.anyBroker(), topic)
	l.must("describe", err)
	for _, m := range slices.Concat(voters[1:], brokers) {
		m.kill()
	}
	c.forget(voters[1:]...)
	c.recoverAll()
	c.write(topic)
	c.settle(topic)
	if after, err := c.describe(c.anyBroker(), topic); err != nil || after.LeaderEpoch <= before.LeaderEpoch {
		l.fail("the leader epoch goes from %d to %d, so clients ignore the new leader: %v", before.LeaderEpoch, after.LeaderEpoch, err)
	}
}
