package node

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// watchStrays shows the partition directories that the broker has set aside, because nothing frees their space.
func (n *Node) watchStrays(ctx context.Context) {
	for _, d := range n.dirs {
		n.run("stray directories", func() error { d.CountStrays(ctx); return nil })
	}
	n.o.Registry.MustRegister(strayMetrics(n.dirs))
	n.problems.add(n.strayProblems)
}

func (n *Node) strayProblems() (problems []model.Problem) {
	for _, d := range n.dirs {
		s := d.Strays()
		if needed := n.leaderless(s.Partitions); len(needed) > 0 {
			problems = append(problems, model.Problem{Warning: true, Check: "disks", Message: fmt.Sprintf(
				"%s of broker %d has stray directories of partitions that have no leader (%d, such as %s); keep them, because they may "+
					"hold the only copy of the records: 'Records in a stray directory' in docs/operate/recovery.md shows how to put them back",
				d.Path(), n.o.Config.Node.ID, len(needed), needed[0])})
		} else if s.Count > 0 {
			problems = append(problems, model.Problem{Warning: true, Check: "disks", Message: fmt.Sprintf(
				"%s of broker %d has stray partition directories (%d, %.1f MiB) that the cluster does not use; "+
					"if you do not need their records, run on its machine: rm -r %s/*-stray",
				d.Path(), n.o.Config.Node.ID, s.Count, float64(s.Bytes)/(1<<20), shellWord(absolute(d.Path())))})
		}
	}
	return problems
}

// leaderless returns those of the partitions that exist and have no leader.
func (n *Node) leaderless(partitions []model.TopicPartition) (found []model.TopicPartition) {
	img := n.metadata.Image()
	for _, tp := range partitions {
		if p := img.Partition(tp); p != nil && p.Leader == model.NoLeader {
			found = append(found, tp)
		}
	}
	return found
}

// absolute returns a path that does not depend on the reader's working directory, if there is one.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

var plainWord = regexp.MustCompile(`^[\w./:=,@+-]+$`)

// shellWord quotes text for a command that the reader will paste into a shell.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

var (
	descStrays = prometheus.NewDesc("kbroker_log_dir_stray_partitions",
		"Partition directories that were set aside because the cluster does not know them. They stay until you remove them.", []string{"dir"}, nil)
	descStrayBytes = prometheus.NewDesc("kbroker_log_dir_stray_bytes", "Size of the stray partition directories.", []string{"dir"}, nil)
)

// strayMetrics shows the strays of some log directories.
type strayMetrics []*logdir.Dir

// Describe implements prometheus.Collector.
func (strayMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descStrays
	ch <- descStrayBytes
}

// Collect implements prometheus.Collector.
func (dirs strayMetrics) Collect(ch chan<- prometheus.Metric) {
	for _, d := range dirs {
		s := d.Strays()
		ch <- prometheus.MustNewConstMetric(descStrays, prometheus.GaugeValue, float64(s.Count), d.Path())
		ch <- prometheus.MustNewConstMetric(descStrayBytes, prometheus.GaugeValue, float64(s.Bytes), d.Path())
	}
}
