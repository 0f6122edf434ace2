package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/recordschema"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// quotaEntity leaves out the entities that stand for all of their type.
func quotaEntity(entities []entity) admin.QuotaEntity {
	named := admin.QuotaEntity{}
	for _, e := range entities {
		switch {
		case e.id == nil:
		case *e.id == "":
			named[e.quota] = nil
		default:
			named[e.quota] = e.id
		}
	}
	return named
}

// describeQuotas also prints the SCRAM credentials if only users are asked for.
func describeQuotas(s *session, entities []entity) error {
	quotas, err := s.admin.Quotas(s.deadline(), quotaEntity(entities), false)
	if err != nil {
		return err
	}
	types := sortedSet(mapped(entities, func(e entity) string { return e.quota }))
	quotas = filter(quotas, func(q admin.EntityQuotas) bool { return slices.Equal(lists.SortedKeys(q.Entity), types) })
	for _, line := range sortedSet(mapped(quotas, formatQuota)) {
		s.printf("%s", line)
	}
	user := entities[0]
	if len(entities) > 1 || user.name != "users" || user.id != nil && *user.id == "" {
		return nil
	}
	var names []string
	if user.id != nil {
		names = []string{*user.id}
	}
	credentials, err := s.admin.Credentials(s.deadline(), names...)
	if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
		return err
	}
	byUser := map[string][]string{}
	for _, c := range credentials {
		byUser[c.User] = append(byUser[c.User], fmt.Sprintf("%s=iterations=%d", c.Mechanism, c.Iterations))
	}
	for _, name := range lists.SortedKeys(byUser) {
		s.printf("SCRAM credential configs for user-principal '%s' are %s", name, strings.Join(byUser[name], ", "))
	}
	return nil
}

func formatQuota(q admin.EntityQuotas) string {
	var parts []string
	for _, kind := range slices.Backward(lists.SortedKeys(q.Entity)) { // the user comes before the client id
		label := strings.Replace(kind, "user", "user-principal", 1)
		if name := q.Entity[kind]; name != nil {
			parts = append(parts, label+" '"+*name+"'")
		} else {
			parts = append(parts, "the default "+label)
		}
	}
	values := mapped(lists.SortedKeys(q.Quotas), func(key string) string {
		return key + "=" + recordschema.JavaFloat(q.Quotas[key], 64)
	})
	return fmt.Sprintf("Quota configs for %s are %s", strings.Join(parts, ", "), strings.Join(values, ", "))
}

func alterQuotas(s *session, entities []entity, set settings, remove []string) (err error) {
	limits := map[string]float64{}
	for _, key := range lists.SortedKeys(set) {
		if limits[key], err = strconv.ParseFloat(set[key], 64); err != nil {
			return tersef("Cannot parse quota configuration value for %s: want a number", key)
		}
	}
	return s.admin.AlterQuotas(s.change(), quotaEntity(entities), limits, remove)
}

func isSCRAMKey(key string) bool {
	_, ok := scram.ParseMechanism(key)
	return ok
}

// alterCredentials checks all keys before it changes one.
func alterCredentials(s *session, entities []entity, set settings, remove []string) (err error) {
	user, mechanisms := *entities[0].id, lists.SortedKeys(set)
	switch {
	case len(entities) > 1 || entities[0].name != "users" || user == "":
		return tersef("SCRAM credentials belong to one named user: use --entity-type users --entity-name NAME")
	case len(filter(slices.Concat(remove, mechanisms), isSCRAMKey)) < len(remove)+len(mechanisms):
		return tersef("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
	}
	credential := func(mechanism string) admin.Credential { return admin.Credential{User: user, Mechanism: mechanism} }
	added, passwords := mapped(mechanisms, credential), make([]string, len(mechanisms))
	for i, mechanism := range mechanisms {
		if added[i].Iterations, passwords[i], err = parseCredential(mechanism, set[mechanism]); err != nil {
			return err
		}
	}
	_, err = s.admin.DeleteCredentials(s.change(), mapped(remove, credential))
	for i := 0; i < len(added) && err == nil; i++ {
		_, err = s.admin.SetPassword(s.change(), added[i:i+1], passwords[i])
	}
	return err
}

func parseCredential(mechanism, value string) (iterations int32, password string, err error) {
	parts := regexp.MustCompile(`^(?:iterations=(?:-1|(\d+)),)?password=(.+)$`).FindStringSubmatch(value)
	if parts == nil {
		return 0, "", tersef("Invalid credential property %s: want [password=PASSWORD] or [iterations=N,password=PASSWORD]", mechanism)
	}
	n, err := strconv.Atoi(cmp.Or(parts[1], strconv.Itoa(scram.MinIterations)))
	if err != nil || n < scram.MinIterations || n > scram.MaxIterations {
		return 0, "", tersef("Iterations of %s must be from %d to %d", mechanism, scram.MinIterations, scram.MaxIterations)
	}
	return int32(n), parts[2], nil
}
