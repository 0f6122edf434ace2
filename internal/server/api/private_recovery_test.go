package api

import "github.com/kbroker/kbroker/protocol/private"

type noRecovery struct{}

func (noRecovery) Answer(*private.RecoveryRequest) *private.RecoveryResponse {
	return &private.RecoveryResponse{}
}
