package controller

import "github.com/twmb/franz-go/pkg/kmsg"

// renewDelegationToken answers RenewDelegationToken (key 39). A short period shortens the token's life, as in Kafka.
func (v *view) renewDelegationToken(req *kmsg.RenewDelegationTokenRequest) decision {
	resp := req.ResponseKind().(*kmsg.RenewDelegationTokenResponse)
	_, renewPeriod := v.cfg.DelegationTokenMillis()
	expiry, records, err := v.setTokenExpiry(req.HMAC, periodWithin(req.RenewTimeMillis, renewPeriod))
	resp.ErrorCode, _ = answerOf(err)
	resp.ExpiryTimestamp = expiry
	return decision{response: resp, records: records, visible: true}
}
