package private

import "github.com/twmb/franz-go/pkg/kmsg"

// fullOfProducersTag is a tagged field of a WriteTxnMarkers response. Releases before 0.10.0 ignore it.
const fullOfProducersTag = 0x6b70

// SetFullOfProducers tells a transaction coordinator that this broker has no memory for the producers of further transactional ids.
func SetFullOfProducers(resp *kmsg.WriteTxnMarkersResponse) {
	resp.UnknownTags.Set(fullOfProducersTag, []byte{1})
}

// IsFullOfProducers reports whether SetFullOfProducers was called.
func IsFullOfProducers(resp *kmsg.WriteTxnMarkersResponse) bool {
	return tagReader(&resp.UnknownTags, fullOfProducersTag).Bool()
}
