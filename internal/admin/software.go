package admin

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
)

// Software is what a broker's answer to ApiVersions tells about it.
type Software struct {
	// Kafka is set for Apache Kafka, which closes the connection and logs an error at a private request.
	Kafka bool
	// Supported has the highest level of each feature that the broker serves, and Finalized the cluster's level.
	Supported, Finalized map[string]int16
}

// ErrKafkaBroker is the reason why a broker of Apache Kafka cannot answer a private request.
var ErrKafkaBroker = errors.New("it runs Apache Kafka")

// Software asks brokers what they run. The result lacks those that do not answer.
func (c *Client) Software(ctx context.Context, brokers ...int32) map[int32]Software {
	ctx, cancel := HalfOfDeadline(ctx)
	defer cancel()
	answers := make([]*kmsg.ApiVersionsResponse, len(brokers))
	var wg sync.WaitGroup
	for i, id := range brokers {
		wg.Go(func() {
			if resp, err := c.APIVersions(ctx, c.Kgo.Broker(int(id))); err == nil && resp.ErrorCode == 0 {
				answers[i] = resp
			}
		})
	}
	wg.Wait()
	found := map[int32]Software{}
	for i, resp := range answers {
		if resp != nil {
			found[brokers[i]] = SoftwareOf(resp)
		}
	}
	return found
}

// SoftwareOf tells from a broker's API versions which software it runs.
func SoftwareOf(resp *kmsg.ApiVersionsResponse) Software {
	s := Software{Supported: map[string]int16{}, Finalized: map[string]int16{}}
	for _, f := range resp.SupportedFeatures {
		s.Supported[f.Name] = f.MaxVersion
	}
	for _, f := range resp.FinalizedFeatures {
		s.Finalized[f.Name] = f.MaxVersionLevel
	}
	s.Kafka = s.Supported[metadata.FeatureKbrokerVersion] == 0
	return s
}
