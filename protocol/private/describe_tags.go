package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// cordonedTag marks a broker in a DescribeCluster response (key 60) whose stored configuration cordons it. Kafka's
	// requests cannot tell that of a broker that is down.
	cordonedTag = 0x6b65
	// straysTag counts the stray partition directories of a log directory in a DescribeLogDirs response (key 35).
	straysTag = 0x6b65
)

// SetCordoned marks a broker as cordoned.
func SetCordoned(b *kmsg.DescribeClusterResponseBroker) { b.UnknownTags.Set(cordonedTag, []byte{1}) }

// Cordoned reports whether SetCordoned has marked a broker.
func Cordoned(b *kmsg.DescribeClusterResponseBroker) bool {
	return tagReader(&b.UnknownTags, cordonedTag).Bool()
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
