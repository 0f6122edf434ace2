// Package private holds the messages that only kbroker understands. They use Kafka's frames, headers and flexible encoding,
// with keys far above Kafka's. ApiVersions does not list them. A message between nodes needs CLUSTER_ACTION on the cluster.
// It is not meant for other programs, which should use the command line or Kafka's own requests.
//
// Nodes use Kafka's own messages wherever one fits. README.md describes the rest, and golden files pin
// their bytes, because nodes of different versions talk to each other during a rolling upgrade. A new field needs a new
// version of its message, or a tag, which older nodes skip.
//
// A new message needs its own file, a key in message.go, and a case in New and in Name. Its layout method lists the fields in
// their order on the wire, and serves both for writing and for reading.
package private
