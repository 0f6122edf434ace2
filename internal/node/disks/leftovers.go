package disks

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

// StrayProblems shows the partition directories that the broker has set aside, because nothing frees their space.
func (s *Set) StrayProblems(img *metadata.Image) (problems []model.Problem) {
	for _, d := range s.Logs {
		strays := d.Strays()
		if needed := leaderless(img, strays.Partitions); len(needed) > 0 {
			problems = append(problems, model.Problem{Warning: true, Check: "disks", Message: fmt.Sprintf(
				"%s of broker %d has stray directories of partitions that have no leader (%d, such as %s); keep "+
					"them, because they may hold the only copy of the records: 'Records in a stray directory' in "+
					"docs/operate/recovery.md shows how to put them back",
				d.Path(), s.cfg.Node.ID, len(needed), needed[0])})
		} else if strays.Count > 0 {
			problems = append(problems, model.Problem{Warning: true, Check: "disks", Message: fmt.Sprintf(
				"%s of broker %d has stray partition directories (%d, %.1f MiB) that the cluster does not use; "+
					"if you do not need their records, run on its machine: rm -r %s/*-stray",
				d.Path(), s.cfg.Node.ID, strays.Count, float64(strays.Bytes)/(1<<20), problem.ShellPath(d.Path()))})
		}
	}
	return problems
}

// leaderless returns those of the partitions that exist and have no leader.
func leaderless(img *metadata.Image, partitions []model.TopicPartition) (found []model.TopicPartition) {
	for _, tp := range partitions {
		if p := img.Partition(tp); p != nil && p.Leader == model.NoLeader {
			found = append(found, tp)
		}
	}
	return found
}

// SavedValuesProblems shows the files with values that verifications have removed, because only an operator can judge them.
func (s *Set) SavedValuesProblems() (problems []model.Problem) {
	for _, d := range s.Logs {
		files, size, full := d.SavedValues()
		if files == 0 {
			continue
		}
		message := fmt.Sprintf("broker %d has removed values that a leader did not have, and saved them in %s/%s "+
			"(%d, %.1f MiB); they were deleted or aborted unless that leader was damaged; kbroker produce TOPIC "+
			"--format json < FILE writes them again; remove the files once you have checked them",
			s.cfg.Node.ID, problem.ShellPath(d.Path()), logdir.SavedValuesPattern, files, float64(size)/(1<<20))
		if full {
			message += "; they have reached their limit, so replicas stay out of sync until you move the files to " +
				"another place"
		}
		problems = append(problems, model.Problem{Warning: !full, Check: "disks", Message: message})
	}
	return problems
}
