package mirrors

import "github.com/kbroker/kbroker/internal/metadata/mirrorapi"

// These notes are about the jobs that a promotion does not move.
const (
	writersNote = "this cluster cannot commit a transaction that began in the source, so shut each transactional application down " +
		"cleanly before the promotion. That is enough for Kafka Streams, Kafka Connect and Spring"
	flinkNote = "an exactly-once Flink job commits its last transaction again when it is restored, which fails here. Stop it with a " +
		"savepoint, as 'flink stop' does. Do not cancel it. After the promotion, give its sink a new uid, and restore it with " +
		"--allowNonRestoredState; see 'kbroker docs operate/flink-spark'"
	readersNote = "the dry run cannot see readers without a group, such as Spark, and the group of a running Flink job has no members. " +
		"Find such readers yourself: if they stay on the source, they get no new records and no error"
)

// adviseOnJobs adds the notes that apply to a broker's preview.
func adviseOnJobs(p *mirrorapi.Preview) {
	if len(p.Transactions.Writers) > 0 || len(p.Transactions.Unknown) > 0 {
		p.Notes = append(p.Notes, writersNote, flinkNote)
	}
	p.Notes = append(p.Notes, readersNote)
}
