package quota

import (
	"net/netip"
	"regexp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
)

// The entity types of Kafka's quota requests.
const (
	TypeUser     = "user"
	TypeClientID = "client-id"
	TypeIP       = "ip"
)

// Types lists the entity types.
func Types() []string { return []string{TypeUser, TypeClientID, TypeIP} }

// Component returns the component of e that has an entity type, or nil for an unknown type.
func Component(e *metadata.QuotaEntity, entityType string) *metadata.QuotaName {
	switch entityType {
	case TypeUser:
		return &e.User
	case TypeClientID:
		return &e.ClientID
	case TypeIP:
		return &e.IP
	}
	return nil
}

// Name converts a name from a request, in which nil stands for the default.
func Name(name *string) metadata.QuotaName {
	if name == nil {
		return metadata.QuotaName{Match: metadata.QuotaDefault}
	}
	return named(*name)
}

func named(name string) metadata.QuotaName {
	return metadata.QuotaName{Match: metadata.QuotaNamed, Name: name}
}

// ParseKey returns the key with Kafka's name. ok is false for an unknown name.
func ParseKey(name string) (key metadata.QuotaKey, ok bool) {
	for key := range metadata.QuotaKeys {
		if key.String() == name {
			return key, true
		}
	}
	return 0, false
}

// ResponseEntry returns the successful answer to an entry of AlterClientQuotas. It repeats the entity, by which clients look it up.
func ResponseEntry(entry *kmsg.AlterClientQuotasRequestEntry) (out kmsg.AlterClientQuotasResponseEntry) {
	for _, c := range entry.Entity {
		out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: c.Type, Name: c.Name})
	}
	return out
}

// BadHostFormat is the format of Kafka's message for an IP entity with an unusable name.
const BadHostFormat = "%s is not a valid IP or resolvable host."

var hostName = regexp.MustCompile(`^[\w.-]*[A-Za-z][\w.-]*$`)

// IsHost reports whether name has the form of an IP address or a host name. It does not resolve the name.
func IsHost(name string) bool {
	_, ok := parseAddr(name)
	return ok || hostName.MatchString(name)
}

// parseAddr accepts every spelling of an IP address, with or without brackets.
func parseAddr(s string) (netip.Addr, bool) {
	if n := len(s); n > 2 && s[0] == '[' && s[n-1] == ']' {
		s = s[1 : n-1]
	}
	addr, err := netip.ParseAddr(s)
	return addr.Unmap().WithZone(""), err == nil
}
