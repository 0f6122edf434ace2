package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

// The first request versions whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599).
const (
	strictCreateTopics     = 6
	strictDeleteTopics     = 5
	strictCreatePartitions = 3
)

// chargeMutation counts the partitions of a valid topic change against the caller's controller_mutation_rate. It raises throttleMillis
// as needed, and returns an error if the change must not be made. Internal topics are free: they serve all clients, not only the one that
// happened to need them first.
func (v *view) chargeMutation(topic string, partitions int, strict bool, throttleMillis *int32) error {
	if model.IsInternalTopic(topic) {
		return nil
	}
	client := v.quotas.Client(v.img.Quotas(), v.who.Principal.Name, v.who.ClientID)
	throttle, admitted := client.AdmitMutation(partitions, strict, v.now)
	*throttleMillis = max(*throttleMillis, int32(throttle.Milliseconds()))
	if !admitted {
		return kerr.ThrottlingQuotaExceeded
	}
	return nil
}
