package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// cordonedTag marks a broker in a DescribeCluster response (key 60) whose stored configuration cordons it. Kafka's
	// requests cannot tell that of a broker that is down.
	cordonedTag = 0x6b65
	// demotedTag marks a demoted broker in a DescribeCluster response.
	demotedTag = 0x6b66
	// straysTag counts the stray partition directories of a log directory in a DescribeLogDirs response (key 35).
	straysTag = 0x6b65
	// comparisonTag tells of verifications in a DescribeLogDirs response, on directories and on partitions.
	comparisonTag = 0x6b66
	// registryTag asks for the schema registry's listener in a DescribeCluster request, and holds it in the response.
	registryTag = 0x6b72
	// forbiddenTag asks in a ListGroups request (key 16) which groups the caller may not describe, and marks those in the response.
	// With Kafka's requests, one finds that out only by being denied.
	forbiddenTag = 0x6b66
	// recordsEndTag changes the question for the latest offset of a partition in a ListOffsets request (key 2).
	recordsEndTag = 0x6b65
)

// AskForRecordsEnd makes the latest offset leave out the transaction markers and aborted records at the end of the log. Most clients
// commit the offset after their last record, so they never get past those. Kafka and earlier releases answer with the high watermark.
func AskForRecordsEnd(p *kmsg.ListOffsetsRequestTopicPartition) {
	p.UnknownTags.Set(recordsEndTag, []byte{1})
}

// AsksForRecordsEnd reports whether AskForRecordsEnd was called.
func AsksForRecordsEnd(p *kmsg.ListOffsetsRequestTopicPartition) bool {
	return p.UnknownTags.Len() > 0 && tagReader(&p.UnknownTags, recordsEndTag).Bool()
}

// AskForForbidden makes a broker mark the listed groups that the caller may not describe.
func AskForForbidden(r *kmsg.ListGroupsRequest) { r.UnknownTags.Set(forbiddenTag, []byte{1}) }

// AsksForForbidden reports whether AskForForbidden was called.
func AsksForForbidden(r *kmsg.ListGroupsRequest) bool {
	return tagReader(&r.UnknownTags, forbiddenTag).Bool()
}

// SetForbidden marks a group that the caller may not describe.
func SetForbidden(g *kmsg.ListGroupsResponseGroup) { g.UnknownTags.Set(forbiddenTag, []byte{1}) }

// Forbidden reports whether SetForbidden has marked a group.
func Forbidden(g *kmsg.ListGroupsResponseGroup) bool {
	return tagReader(&g.UnknownTags, forbiddenTag).Bool()
}

// SetCordoned marks a broker as cordoned.
func SetCordoned(b *kmsg.DescribeClusterResponseBroker) { b.UnknownTags.Set(cordonedTag, []byte{1}) }

// Cordoned reports whether SetCordoned has marked a broker.
func Cordoned(b *kmsg.DescribeClusterResponseBroker) bool {
	return tagReader(&b.UnknownTags, cordonedTag).Bool()
}

// SetDemoted marks a broker as demoted.
func SetDemoted(b *kmsg.DescribeClusterResponseBroker) { b.UnknownTags.Set(demotedTag, []byte{1}) }

// Demoted reports whether SetDemoted has marked a broker.
func Demoted(b *kmsg.DescribeClusterResponseBroker) bool {
	return tagReader(&b.UnknownTags, demotedTag).Bool()
}

// SetStrays adds the number of stray partition directories and their size in bytes, unless there are none.
func SetStrays(d *kmsg.DescribeLogDirsResponseDir, count int, bytes int64) {
	if count > 0 {
		d.UnknownTags.Set(straysTag, kbin.AppendInt64(kbin.AppendInt32(nil, int32(count)), bytes))
	}
}

// Strays returns what SetStrays has added, or zeros.
func Strays(d *kmsg.DescribeLogDirsResponseDir) (count int, bytes int64) {
	r := tagReader(&d.UnknownTags, straysTag)
	return int(r.Int32()), r.Int64()
}

// SetVerifiesCopies marks a directory whose new replicas of compacted topics read their source twice.
func SetVerifiesCopies(d *kmsg.DescribeLogDirsResponseDir) {
	d.UnknownTags.Set(comparisonTag, []byte{1})
}

// VerifiesCopies reports whether SetVerifiesCopies has marked a directory.
func VerifiesCopies(d *kmsg.DescribeLogDirsResponseDir) bool {
	return tagReader(&d.UnknownTags, comparisonTag).Bool()
}

// SetComparison adds the bytes that a replica's verification has compared and has left. growing means that what the replica has yet to
// copy must be compared too.
func SetComparison(p *kmsg.DescribeLogDirsResponseDirTopicPartition, done, left int64, growing bool) {
	p.UnknownTags.Set(comparisonTag, kbin.AppendBool(kbin.AppendInt64(kbin.AppendInt64(nil, done), left), growing))
}

// Comparison returns what SetComparison has added, or zeros.
func Comparison(p *kmsg.DescribeLogDirsResponseDirTopicPartition) (done, left int64, growing bool) {
	r := tagReader(&p.UnknownTags, comparisonTag)
	return r.Int64(), r.Int64(), r.Bool()
}

// AskForRegistry asks a broker where it serves the schema registry. Unlike DescribeConfigs, that needs no permission.
func AskForRegistry(q *kmsg.DescribeClusterRequest) { q.UnknownTags.Set(registryTag, []byte{1}) }

// AsksForRegistry reports whether AskForRegistry has marked a request.
func AsksForRegistry(q *kmsg.DescribeClusterRequest) bool { return hasTag(&q.UnknownTags, registryTag) }

// SetRegistry adds the broker's schema.registry.listener, which may be empty, and whether it uses TLS.
func SetRegistry(resp *kmsg.DescribeClusterResponse, listener string, tls bool) {
	resp.UnknownTags.Set(registryTag, kbin.AppendBool(kbin.AppendString(nil, listener), tls))
}

// Registry returns what SetRegistry has added. ok is false for Apache Kafka and for releases before 0.5.0.
func Registry(resp *kmsg.DescribeClusterResponse) (listener string, tls, ok bool) {
	r := tagReader(&resp.UnknownTags, registryTag)
	return r.String(), r.Bool(), r.Ok()
}
