package tier

import (
	"errors"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
)

// borrowedSurvey is what the leader of a copy has found out about its original's manifest. It cannot rebuild one that is outdated.
type borrowedSurvey struct {
	// current is set once the manifest has named all objects. Until then, the survey is repeated at next.
	current bool
	next    time.Time
	// generation is that of the manifest in the previous survey.
	generation int64
}

// surveyBorrowed compares the original's manifest with the objects, so that a copy which lacks records says so.
func (p *Partition) surveyBorrowed(t *term) error {
	if t.survey.current || time.Now().Before(t.survey.next) {
		return nil
	}
	remains, err := rebuild.Survey(t.ctx, p.m.o.Store, p.id)
	if err != nil {
		return err
	}
	outdated, continued := remains.Check(t.ctx), remains.Continued()
	if outdated != nil && !errors.Is(outdated, manifest.ErrInvalid) {
		return outdated
	}
	if outdated == nil && continued && remains.Stored.Generation == t.survey.generation { // A running original would have added it by now.
		outdated = fmt.Errorf("%s lacks the object that follows its end, offset %d", manifest.Key(p.id), remains.Stored.End)
	}
	t.survey = borrowedSurvey{outdated == nil && !continued, time.Now().Add(reportAfter), remains.Stored.Generation}
	p.mu.Lock()
	defer p.mu.Unlock()
	t.outdated = outdated
	return nil
}
