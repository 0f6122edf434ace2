package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// askedProducerTag, of a DescribeProducers request (key 61), holds the id of the only producer that a transaction coordinator asks about.
const askedProducerTag = 0x6b62

// SetAskedProducer limits a request to one producer, and to leaders that take writes.
func SetAskedProducer(r *kmsg.DescribeProducersRequest, id int64) {
	r.UnknownTags.Set(askedProducerTag, kbin.AppendInt64(nil, id))
}

// AskedProducer returns the id that SetAskedProducer has added.
func AskedProducer(r *kmsg.DescribeProducersRequest) (id int64, found bool) {
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == askedProducerTag {
			b := kbin.Reader{Src: value}
			id, found = b.Int64(), b.Ok()
		}
	})
	return id, found
}
