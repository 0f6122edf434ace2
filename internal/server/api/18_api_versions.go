package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/metadata"
)

// ApiVersions (key 18) lists the supported APIs and features. internal/server writes its response header without tagged fields,
// because a client reads it before it knows the broker's versions.
func apiVersionsAPI() API {
	return API{
		Key: 18, At: AtAll, Min: 0, Max: 5,
		Since: []string{
			"v3 client software (KIP-511), features (KIP-584)", "v4 features whose lowest level is 0 (KIP-1022)",
			"v5 expected cluster id and node id (KIP-1242)",
		},
		Deviations: []string{"A version above 5 is answered in format v0 with UNSUPPORTED_VERSION and the range of this key, as Apache Kafka does."},
		serve:      answer((*Service).apiVersions),
	}
}

func (s *Service) apiVersions(_ context.Context, r *Request, q *kmsg.ApiVersionsRequest) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	img := s.Cluster.Image()
	if err := s.checkApiVersions(r, q, img); err != nil {
		resp.ErrorCode = err.Code
		return resp
	}
	resp.ApiKeys = s.advertisedAPIs(r.Version)
	describeFeatures(resp, r.Version, img)
	return resp
}

// checkApiVersions validates a request and records the client's software.
func (s *Service) checkApiVersions(r *Request, q *kmsg.ApiVersionsRequest, img *metadata.Image) *kerr.Error {
	if r.Version >= 3 {
		if !isSoftwareName(q.ClientSoftwareName) || !isSoftwareName(q.ClientSoftwareVersion) {
			return kerr.InvalidRequest
		}
		r.Peer.software.Store(&Software{Name: q.ClientSoftwareName, Version: q.ClientSoftwareVersion})
	}
	switch {
	case r.Version < 5 || q.ClusterID == nil && q.NodeID == -1:
		return nil
	case q.ClusterID == nil || q.NodeID == -1:
		return kerr.InvalidRequest
	case *q.ClusterID != img.ClusterID() || q.NodeID != s.NodeID:
		return kerr.RebootstrapRequired
	}
	return nil
}

// isSoftwareName reports whether s consists of letters, digits, '-' and '.', and begins and ends with a letter or digit.
func isSoftwareName(s string) bool {
	for i := range len(s) {
		c := s[i]
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		separator := (c == '-' || c == '.') && i > 0 && i < len(s)-1
		if !alphanumeric && !separator {
			return false
		}
	}
	return s != ""
}

// lastLegacyApiVersions is the last version of ApiVersions whose response includes all legacy versions. A client that asks in a
// later one is from Kafka 2.0 on, and they might change its behavior: librdkafka derives features from Fetch 1 and 2.
const lastLegacyApiVersions = 1

// advertisesLegacy reports whether a client that asks in a version of ApiVersions learns of an API's legacy versions. Every
// client learns of ListOffsets 0, because librdkafka 1.4 to 1.7 asks in version 3 and resets offsets in no other way.
func (s *Service) advertisesLegacy(a *API, asked int16) bool {
	return s.servesLegacy() && (asked <= lastLegacyApiVersions || a.Key == int16(kmsg.ListOffsets))
}

// apiKey returns the advertised range. That of Produce always starts at 0, because librdkafka would otherwise not compress.
func apiKey(a *API, legacy bool) kmsg.ApiVersionsResponseApiKey {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey, k.MinVersion, k.MaxVersion = a.Key, a.Min, a.Max
	if legacy || a.Key == int16(kmsg.Produce) {
		k.MinVersion = a.Lowest()
	}
	return k
}

// describeFeatures lists the supported and the finalized features. It omits features with minimum level 0 before version 4,
// because those clients fail on them.
func describeFeatures(resp *kmsg.ApiVersionsResponse, version int16, img *metadata.Image) {
	for _, f := range metadata.SupportedFeatures() {
		if f.Max < 1 || version < 4 && f.Min == 0 {
			continue
		}
		sf := kmsg.NewApiVersionsResponseSupportedFeature()
		sf.Name, sf.MinVersion, sf.MaxVersion = f.Name, f.Min, f.Max
		resp.SupportedFeatures = append(resp.SupportedFeatures, sf)
	}
	resp.FinalizedFeaturesEpoch = img.Offset()
	for name, level := range img.Features() {
		ff := kmsg.NewApiVersionsResponseFinalizedFeature()
		ff.Name, ff.MinVersionLevel, ff.MaxVersionLevel = name, level, level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, ff)
	}
}

// unsupportedApiVersions is the response to an unsupported version. It uses version 0, which every client can read, and lists
// only this API.
func (s *Service) unsupportedApiVersions() *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{apiKey(s.table.Find(18), false)}
	return resp
}
