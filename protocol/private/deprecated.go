package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Origin is the sender of the request in an envelope.
//
// Deprecated: Use the result of CallerOf.
type Origin struct {
	// Principal has Kafka's form type:name.
	Principal string
	// Host is the client's IP address. It is empty when unknown.
	Host string
	// Broker is the broker that the client is connected to, or -1.
	Broker int32
}

// OriginOf returns the sender of the request in an envelope.
//
// Deprecated: Use CallerOf.
func OriginOf(e *kmsg.EnvelopeRequest) (Origin, error) {
	c, err := CallerOf(e)
	if err != nil {
		return Origin{Broker: -1}, err
	}
	return Origin{Principal: c.Principal.String(), Host: c.Host, Broker: c.Broker}, nil
}
