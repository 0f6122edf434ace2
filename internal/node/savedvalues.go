package node

import (
	"context"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// watchSavedValues shows the files with values that verifications have removed, because only an operator can judge them.
func (n *Node) watchSavedValues(ctx context.Context) {
	for _, d := range n.dirs {
		n.run("saved values", func() error { d.CountSavedValues(ctx); return nil })
	}
	n.problems.add(n.savedValuesProblems)
}

func (n *Node) savedValuesProblems() (problems []model.Problem) {
	for _, d := range n.dirs {
		files, size, full := d.SavedValues()
		if files == 0 {
			continue
		}
		message := fmt.Sprintf("broker %d has removed values that a leader did not have, and saved them in %s/%s (%d, %.1f MiB); "+
			"they were deleted or aborted unless that leader was damaged; kbroker produce TOPIC --format json < FILE writes them "+
			"again; remove the files once you have checked them",
			n.o.Config.Node.ID, shellWord(absolute(d.Path())), logdir.SavedValuesPattern, files, float64(size)/(1<<20))
		if full {
			message += "; they have reached their limit, so replicas stay out of sync until you move the files to another place"
		}
		problems = append(problems, model.Problem{Warning: !full, Check: "disks", Message: message})
	}
	return problems
}
