package backup

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// status describes the series that has been failing for the longest time. It is zero if all are saved.
type status struct {
	since time.Time
	err   error
	// repeated is set from the second failed round on. One failure is normal while a coordinator moves.
	repeated bool
}

func (w *Writer) publishStatus() {
	var next status
	for _, p := range w.progress {
		if p.err != nil && (next.err == nil || p.failingSince.Before(next.since)) {
			next = status{since: p.failingSince, err: p.err}
		}
	}
	w.mu.Lock()
	before := w.status
	next.repeated = next.err != nil && before.err != nil
	w.status = next
	w.mu.Unlock()
	switch {
	case next.repeated && !before.repeated:
		w.o.Logger.Warn("the backup in tiered storage is out of date", zap.Error(next.err))
	case before.repeated && !next.repeated:
		w.o.Logger.Info("the backup in tiered storage is up to date again")
	}
}

func (w *Writer) currentStatus() status {
	if w.interval() == 0 {
		return status{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// Problems is a source for the node's list of problems.
func (w *Writer) Problems() (problems []model.Problem) {
	img := w.o.Image()
	saves := w.interval() > 0 && w.savesMetadata(img)
	if saves && lacksCredentials(img, w.o.Config().BackupSecret()) {
		problems = append(problems, model.Problem{Code: "tier-backup-lacks-passwords", Check: "config", Warning: true, Message: "a restore from " +
			"tiered storage would bring back no user's password, because the bucket only gets them encrypted; give all brokers the same " +
			config.BackupSecretKey + ", such as the output of 'openssl rand -hex 16', and keep a copy outside the cluster"})
	}
	if saves && lacksSchemas(img) {
		problems = append(problems, model.Problem{Code: "schemas-not-tiered", Check: "partitions", Warning: true, Message: "a restore from tiered storage would bring " +
			"back no schemas, because their topic is not tiered; run kbroker topic alter " + model.SchemasTopic +
			" --config remote.storage.enable=true --config remote.upload.interval.ms=10000"})
	}
	s := w.currentStatus()
	if !s.repeated {
		return problems
	}
	return append(problems, model.Problem{Code: "tier-backup-failing", Check: "brokers", Warning: true, Message: fmt.Sprintf("the backup of broker %d in tiered storage has "+
		"been failing since %s, so a restore would bring back older metadata or offsets: %v. It catches up once that is fixed.",
		w.o.NodeID, s.since.UTC().Format(time.RFC3339), s.err)})
}

// lacksSchemas reports whether the store has records, but not the schemas that they may need. A registry tiers its topic only when it
// creates it. A mirrored one cannot be tiered, and its source has the schemas.
func lacksSchemas(img *metadata.Image) bool {
	if schemas := img.Topic(model.SchemasTopic); schemas == nil || schemas.Tiered() || schemas.Mirrored() || img.TierStore().ReadOnly() {
		return false
	}
	for t := range img.AllTopics() {
		if t.Tiered() {
			return true
		}
	}
	return false
}

// Collector returns the writer's metric.
func (w *Writer) Collector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kbroker_tier_backup_lag_seconds",
		Help: "Time for which this broker has failed to save metadata or committed offsets in tiered storage. 0 if all are saved.",
	}, func() float64 {
		if s := w.currentStatus(); s.err != nil {
			return time.Since(s.since).Seconds()
		}
		return 0
	})
}
