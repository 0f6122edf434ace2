package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/protocol/private"
)

// producerIDGap is more ids than a cluster can give out after its last backup.
const producerIDGap = 1 << 32

// clusterRecords returns the records that come before any topic. Ids are skipped for a single topic too, because its
// records carry them.
func (j *job) clusterRecords(src *source, topics []*topic) (records []metadata.Record, err error) {
	if j.from == j.owner {
		return nil, nil
	}
	// The clock stands in for a counter that was never saved, as it does in kbroker recover.
	now := time.Now()
	next := max(now.UnixMicro(), src.NextProducerID+producerIDGap)
	records = append(records, &metadata.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, Next: next})
	var schemaIDs []metadata.Record
	for _, r := range src.Records {
		if _, ok := r.(*metadata.SchemaIDsRecord); ok {
			schemaIDs = append(schemaIDs, r)
		} else if j.args.All {
			records = append(records, r)
		}
	}
	if j.args.All {
		records = append(records, j.credentials(src)...)
	}
	if len(schemaIDs) > 0 || !src.hasMetadata() || slices.ContainsFunc(topics, func(t *topic) bool { return t.Name == model.SchemasTopic }) {
		saved, _, err := metadata.Empty().Apply(schemaIDs)
		if err != nil {
			return nil, err
		}
		records = append(records, saved.SkipLostSchemaIDs(now))
	}
	return records, nil
}

// credentials returns the records of the saved users. If it cannot decrypt them, it names those who cannot log in here.
func (j *job) credentials(src *source) []metadata.Record {
	records, err := src.Credentials.Decrypt(j.o.Config().BackupSecret())
	if err == nil {
		return records
	}
	img := j.o.Image()
	missing := slices.DeleteFunc(slices.Clone(src.Credentials.Users), func(user string) bool { return len(img.SCRAMUser(user)) > 0 })
	if len(missing) > 0 {
		j.warn("%v, so these users need a password from kbroker user set: %q", err, missing)
	}
	return nil
}

// topicACLs returns literal ACLs that give a restored topic the permissions that it had, and change those of no other.
func topicACLs(src *source, was, name string) (records []metadata.Record) {
	for _, record := range src.Records {
		r, ok := record.(*metadata.ACLRecord)
		if !ok || r.ACL.ResourceType != kmsg.ACLResourceTypeTopic {
			continue
		}
		acl := r.ACL
		matches := acl.ResourceName == was || acl.ResourceName == metadata.ACLWildcard
		if acl.PatternType == kmsg.ACLResourcePatternTypePrefixed {
			matches = strings.HasPrefix(was, acl.ResourceName)
		}
		if matches {
			acl.ResourceName, acl.PatternType = name, kmsg.ACLResourcePatternTypeLiteral
			records = append(records, &metadata.ACLRecord{ACL: acl})
		}
	}
	return records
}

// urgency orders records that need several requests. Between two of them, the brokers must not be locked out, and nobody
// may be allowed what a later record denies.
func urgency(record metadata.Record) int {
	if r, ok := record.(*metadata.ACLRecord); ok {
		switch {
		case r.ACL.ResourceType == kmsg.ACLResourceTypeCluster:
			return 2
		case r.ACL.Permission == kmsg.ACLPermissionTypeDeny:
			return 1
		}
	}
	return 0
}

// addRecords returns the records that the controller has added.
func (j *job) addRecords(ctx context.Context, records []metadata.Record) (added []metadata.Record, err error) {
	lists.SortStableFunc(records, func(a, b metadata.Record) int { return cmp.Compare(urgency(b), urgency(a)) })
	for chunk := range slices.Chunk(records, private.MaxRestoredRecords) {
		resp, err := j.askController(ctx, &private.RestoreMetadataRequest{ValidateOnly: j.args.DryRun, Records: metadata.AppendBatch(nil, chunk)})
		if err != nil {
			return nil, err
		}
		reasons := map[int]string{}
		for _, s := range resp.Skipped {
			reasons[int(s.Index)] = s.Reason
		}
		for i, r := range chunk {
			kind, name, count := describeRecord(r, &j.report)
			if reason, skipped := reasons[i]; reason != "" {
				j.warn("the %s %s is left out: %s", kind, name, reason)
			} else if !skipped && count != nil {
				added = append(added, r)
				j.note(func(*tierapi.RestoreReport) { *count++ })
				j.audit(kind, name, auditlog.Details{}, nil)
			}
		}
	}
	return added, nil
}

// describeRecord names a record without its secrets, and returns the field of the report that counts it, if there is one.
func describeRecord(record metadata.Record, report *tierapi.RestoreReport) (kind, name string, count *int) {
	switch r := record.(type) {
	case *metadata.ACLRecord:
		a := &r.ACL
		return "acl", fmt.Sprintf("%s %s from %s to %s %s %s %s",
			a.Permission, a.Principal, a.Host, a.Operation, a.PatternType, a.ResourceType, a.ResourceName), &report.ACLs
	case *metadata.SCRAMCredentialRecord:
		return "credential", fmt.Sprintf("%s of user %s", r.User.Mechanism, r.User.Name), &report.Credentials
	case *metadata.ClientQuotaRecord:
		e := &r.Entity
		entity := quotaName("user", e.User) + quotaName("client-id", e.ClientID) + quotaName("ip", e.IP)
		return "quota", fmt.Sprintf("%s=%v of%s", r.Key, r.Value, entity), &report.Quotas
	case *metadata.ConfigRecord:
		owner := strings.ToLower(r.Resource.Type.String()) + " " + cmp.Or(r.Resource.Name, "<default>")
		return "config", fmt.Sprintf("%s=%s of %s", r.Key, *cmp.Or(r.Value, new("")), owner), &report.Configs
	}
	return "record", fmt.Sprintf("%T", record), nil
}

func quotaName(kind string, n metadata.QuotaName) string {
	if n.Match == metadata.QuotaAbsent {
		return ""
	}
	return " " + kind + " " + cmp.Or(n.Name, "<default>")
}

// changedDefaults returns the saved defaults of topics that this cluster does not share, even with the added records.
func (j *job) changedDefaults(src *source, added []metadata.Record) map[string]string {
	if j.from == j.owner {
		return nil
	}
	img, cfg, dynamic := j.o.Image(), j.o.Config(), map[string]string{}
	for _, record := range added {
		if r, ok := record.(*metadata.ConfigRecord); ok && r.Resource.Type == metadata.ResourceBroker {
			dynamic[r.Key] = *r.Value
		}
	}
	maps.Copy(dynamic, img.Config(metadata.ResourceBroker, ""))
	cfg, _ = cfg.WithDynamic(dynamic, img.Config(metadata.ResourceBroker, strconv.Itoa(int(cfg.Node.ID))))
	own, changed := backup.TopicDefaults(cfg), maps.Clone(src.Defaults)
	maps.DeleteFunc(changed, func(key, value string) bool { return own[key] == value })
	return changed
}

func (j *job) askController(ctx context.Context, req *private.RestoreMetadataRequest) (*private.RestoreMetadataResponse, error) {
	answer, err := j.o.Controller(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*private.RestoreMetadataResponse)
	return resp, errorOf(resp.ErrorCode, resp.ErrorMessage)
}

func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil {
		return fmt.Errorf("%s: %w", *message, err)
	}
	return err
}
