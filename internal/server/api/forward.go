package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lowestForwarded holds the lowest version that the controllers of Apache Kafka 4 accept, where brokers serve a lower one. The
// defaults of the added fields mean what the lower versions meant.
var lowestForwarded = map[kmsg.Key]int16{
	kmsg.CreateTopics: 2, kmsg.DeleteTopics: 1, kmsg.CreateACLs: 1, kmsg.DeleteACLs: 1,
	kmsg.CreateDelegationToken: 1, kmsg.RenewDelegationToken: 1, kmsg.ExpireDelegationToken: 1,
}

// forward sends a request to the controller on behalf of the caller. An error means that there is no response.
func forward[R kmsg.Response](ctx context.Context, s *Service, r *Request, q kmsg.Request) (R, error) {
	if lowest := lowestForwarded[kmsg.Key(q.Key())]; q.GetVersion() < lowest {
		q.SetVersion(lowest) // the client's response still gets r.Version
	}
	resp, err := s.Controller.Forward(ctx, r.Caller(), q)
	if err != nil {
		if r.envelope != nil {
			r.envelope.err = err
		}
		var none R
		return none, fmt.Errorf("the controller did not answer: %w", err)
	}
	typed, ok := resp.(R)
	if !ok {
		return typed, fmt.Errorf("the controller answered %T to %T: %w", resp, q, kerr.UnknownServerError)
	}
	return typed, nil
}

// forwardIfAllowed forwards a whole request that needs one right on the cluster.
func forwardIfAllowed[R kmsg.Response](ctx context.Context, s *Service, r *Request, op kmsg.ACLOperation) (resp R, err error) {
	if !s.mayCluster(r, op) {
		return resp, kerr.ClusterAuthorizationFailed
	}
	return forward[R](ctx, s, r, r.Body)
}

// forwardUnless forwards a request, or returns the refusal if that is not nil.
func forwardUnless[R kmsg.Response](ctx context.Context, s *Service, r *Request, q kmsg.Request, refusal error) (resp R, err error) {
	if refusal != nil {
		return resp, refusal
	}
	return forward[R](ctx, s, r, q)
}

// requireCluster returns an error unless the caller has a right on the cluster.
func (s *Service) requireCluster(r *Request, op kmsg.ACLOperation) error {
	if !s.mayCluster(r, op) {
		return kerr.ClusterAuthorizationFailed
	}
	return nil
}

// text returns a pointer to a message for the error fields of answers.
func text(s string) *string { return &s }

// kafkaError returns an error with a code and with the message that users know from Apache Kafka.
func kafkaError(code *kerr.Error, format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), code)
}
