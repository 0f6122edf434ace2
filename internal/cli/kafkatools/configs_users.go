package kafkatools

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// quotaName returns nil for the default entity, as the protocol wants it.
func (e entity) quotaName() *string { return choose(valueOr(e.id, "") == "", nil, e.id) }

func fetchQuotas(s *session, entities []entity) ([]kmsg.DescribeClientQuotasResponseEntry, error) {
	req := &kmsg.DescribeClientQuotasRequest{Strict: true}
	for _, e := range entities {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: e.quota, Match: e.quotaName()}
		if c.Match == nil {
			c.MatchType = choose(e.id == nil, kmsg.QuotasMatchTypeAny, kmsg.QuotasMatchTypeDefault)
		}
		req.Components = append(req.Components, c)
	}
	resp, err := req.RequestWith(s.deadline(), s.target)
	if err != nil {
		return nil, err
	}
	return resp.Entries, refusal(resp.ErrorCode, resp.ErrorMessage)
}

// describeQuotas also prints the SCRAM credentials if only users are asked for.
func describeQuotas(s *session, entities []entity) error {
	quotas, err := fetchQuotas(s, entities)
	if err != nil {
		return err
	}
	for _, line := range sortedSet(mapped(quotas, formatQuota)) {
		s.printf("%s", line)
	}
	user := entities[0]
	if len(entities) > 1 || user.name != "users" || user.id != nil && *user.id == "" {
		return nil
	}
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	if user.id != nil {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: *user.id})
	}
	resp, err := req.RequestWith(s.deadline(), s.target)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		var credentials []string
		for _, c := range r.CredentialInfos {
			credentials = append(credentials, fmt.Sprintf("%s=iterations=%d", scram.Mechanism(c.Mechanism), c.Iterations))
		}
		if r.ErrorCode == 0 {
			s.printf("SCRAM credential configs for user-principal '%s' are %s", r.User, strings.Join(credentials, ", "))
		} else if r.ErrorCode != kerr.ResourceNotFound.Code {
			return refusal(r.ErrorCode, r.ErrorMessage)
		}
	}
	return refusal(resp.ErrorCode, resp.ErrorMessage)
}

func formatQuota(q kmsg.DescribeClientQuotasResponseEntry) string {
	var parts, values []string
	for _, e := range q.Entity {
		label := choose(e.Type == "user", "user-principal", e.Type)
		part := choose(e.Name == nil, "the default "+label, label+" '"+valueOr(e.Name, "")+"'")
		parts = slices.Insert(parts, choose(e.Type == "user", 0, len(parts)), part)
	}
	for _, v := range q.Values {
		values = append(values, v.Key+"="+javaFloat(v.Value, 64))
	}
	return fmt.Sprintf("Quota configs for %s are %s", strings.Join(parts, ", "), strings.Join(sortedSet(values), ", "))
}

func alterQuotas(s *session, entities []entity, set settings, remove []string) error {
	var entry kmsg.AlterClientQuotasRequestEntry
	for _, e := range entities {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: e.quota, Name: e.quotaName()})
	}
	for _, key := range sortedKeys(set) {
		value, err := strconv.ParseFloat(set[key], 64)
		if err != nil {
			return tersef("Cannot parse quota configuration value for %s: want a number", key)
		}
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value})
	}
	for _, key := range remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}
	resp, err := (&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}).RequestWith(s.change(), s.target)
	if err != nil {
		return err
	}
	for _, e := range resp.Entries {
		err = cmp.Or(err, refusal(e.ErrorCode, e.ErrorMessage))
	}
	return err
}

func isSCRAMKey(key string) bool {
	_, ok := scram.ParseMechanism(key)
	return ok
}

// alterCredentials sends one request for each mechanism, because a request may name a user only once.
func alterCredentials(s *session, entities []entity, set settings, remove []string) error {
	user := *entities[0].id
	if len(entities) > 1 || entities[0].name != "users" || user == "" {
		return tersef("SCRAM credentials belong to one named user: use --entity-type users --entity-name NAME")
	}
	var requests []*kmsg.AlterUserSCRAMCredentialsRequest
	for i, key := range slices.Concat(remove, sortedKeys(set)) {
		mechanism, ok := scram.ParseMechanism(key)
		if !ok {
			return tersef("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
		}
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		requests = append(requests, req)
		if i < len(remove) {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user, Mechanism: int8(mechanism)})
			continue
		}
		credential, err := parseCredential(user, mechanism, set[key])
		if err != nil {
			return err
		}
		req.Upsertions = append(req.Upsertions, credential)
	}
	for _, req := range requests {
		resp, err := req.RequestWith(s.change(), s.target)
		if err != nil {
			return err
		}
		for _, r := range resp.Results {
			if err := refusal(r.ErrorCode, r.ErrorMessage); err != nil {
				return err
			}
		}
	}
	return nil
}

func parseCredential(user string, mechanism scram.Mechanism, value string) (c kmsg.AlterUserSCRAMCredentialsRequestUpsertion, err error) {
	parts := regexp.MustCompile(`^(?:iterations=(?:-1|(\d+)),)?password=(.+)$`).FindStringSubmatch(value)
	if parts == nil {
		return c, tersef("Invalid credential property %s: want [password=PASSWORD] or [iterations=N,password=PASSWORD]", mechanism)
	}
	iterations, err := strconv.Atoi(cmp.Or(parts[1], strconv.Itoa(scram.MinIterations)))
	if err != nil || iterations < scram.MinIterations || iterations > scram.MaxIterations {
		return c, tersef("Iterations of %s must be from %d to %d", mechanism, scram.MinIterations, scram.MaxIterations)
	}
	c.Name, c.Mechanism, c.Iterations, c.Salt = user, int8(mechanism), int32(iterations), scram.NewSalt()
	c.SaltedPassword, err = mechanism.SaltPassword(parts[2], c.Salt, c.Iterations)
	return c, err
}
