package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

const overviewHead = `# Compatibility

These clients and tools are tested against kbroker, most of them with their own test suites. "Secured" means TLS, SASL
and ACLs. ` + "`make compat`" + ` runs the tests and writes this page.

| Client | Works | Secured | Caveats |
|---|---|---|---|
`

const overviewFoot = `
"Yes" means that all tests that were run passed. The [detailed results](../../test/compat/matrix/results.md) list the tests that
were left out, and why. [Other suites](../../test/suites.md) run Kafka Streams, Flink 2.2, Spark 4, Spring Kafka and Debezium on PostgreSQL.

## During maintenance

[` + "`make maintenance`" + `](../../test/ordinary/README.md#maintenance-beside-apache-kafka) takes nine libraries with their default settings through everyday
events, on kbroker and on Apache Kafka 4.4.0. A library *fails* if an application gets an error, crashes, falls silent or skips records.
Platformatic is ` + "`@platformatic/kafka`" + `, in versions 1.35 and 2.15. The table has the first round of each event,
on two cores with no other work.

| Event | Fail only on Kafka | Fail on both | Fail only on kbroker |
|---|---|---|---|
| A rolling restart | KafkaJS, librdkafka, Platformatic 2, Sarama | kafka-go, Platformatic 1 | None |
| The same with TLS and SASL | librdkafka, Platformatic 2 | kafka-go, Platformatic 1, Sarama | None |
| A restart of all nodes | None | franz-go, kafka-go, kafka-python, KafkaJS, Platformatic, Sarama | aiokafka, in one of three rounds |
| A restart of a single node | None | The same | None |
| ` + "`kill -9`" + ` | None | kafka-go, kafka-python, KafkaJS, Platformatic, Sarama | None |
| Elections, moves, or a new broker | librdkafka; KafkaJS in moves | kafka-go, Platformatic 1 | None |
| A broker is drained and removed | Sarama | kafka-go, Platformatic 1 | None |
| A new topic | None | None | kafka-go, in one of three rounds |
| A topic is deleted and created again | None | franz-go, Java, kafka-go, librdkafka, Platformatic, Sarama | None |
| A start that waits, added partitions, an idle connection | None | None | None |

aiokafka's transactional producer crashed as the last brokers closed their ports. kafka-go's producer did not find a topic a tenth of a
second after its creation. Results vary with the load. On a busy machine, a move of their coordinator gave kafka-go's consumers an error in
three of three rounds on kbroker, and in one on Kafka.

A KafkaJS consumer reads a record again if its coordinator moves before it has committed it. While a broker was drained, that happened in 4 of 12
rounds on kbroker and in 1 of 10 on Kafka, where no records arrived for half a second around the move. After the coordinator was killed,
22 of 24 groups of kafka-go read a record again on kbroker, and paused for at most 2.3 seconds. On Kafka at most two did, and the longest pause was 41 seconds.

The suite does not freeze brokers. kbroker replaces a leader that is frozen for two seconds, where Kafka waits for nine, and that can end the
stream of a Platformatic 2 consumer. ` + "`failure.detection.enable=false`" + ` avoids it.

## Not tested

No suite runs this software. It uses the client protocol, so check the [differences from Kafka](../understand/differences.md), and
[try it on a mirror](../migrate/try.md).

| Software | The closest evidence |
|---|---|
| Confluent's client for .NET | It is built on librdkafka, which is tested. |
| Terraform, Ansible, AKHQ, Kafbat UI | Tests imitate some of their requests. Some of them [drop kbroker's topic configs](../operate/apply.md#terraform-ansible-and-web-uis). |
| Confluent's Schema Registry, Karapace, kafka_exporter | None for the programs themselves |

## Kafka's own tests

` + "`make compat-kafka`" + ` runs Apache Kafka's integration tests for the broker, tools, security, clients, Connect and
Streams with kbroker in place of Kafka's nodes. It takes about an hour on two cores. 2,359 cases pass, and 53 fail
because of [intended differences](../../test/compat/junit/differences.txt). Another 71 need Kafka's internals, such
as its Java objects or plug-ins.

A test method has one or more cases. The published jars have 2,172 methods that appear to need a cluster, and 1,720 of them are run.
` + "`make compat-kafka LEFT_OUT=1`" + ` lists the other 452 by reason and class:

| Methods | Why they are left out |
|---|---|
| 22 | Kafka marks them as flaky, or has disabled them. |
| 125 | They ask nothing of a broker: they test a Java class of Kafka, or run Streams on its test driver. |
| 100 | They load a Java plug-in into the broker: a principal builder, authorizer, policy, metrics reporter or storage manager. |
| 68 | They read or change the Java objects or meters of Kafka's broker, as the tests of quotas and failed disks do. |
| 14 | They depend on timing, a mock clock or a log of the JVM, or need a setup that these clusters lack. |
| 11 | They are from Kafka 4.0, and 4.4 has the same checks under other names, which are run. |
| 67 | Not tried: they test the REST API, plug-ins, metrics or local stores of Connect or Streams. |
| 45 | Not tried: the same methods run with other settings, such as without a tier or with another way to authenticate. |

Most [reasons](../../test/compat/junit/leftout.txt) are model-labelled from what the tests' bytecode calls, not from runs.
Another 15 classes are not counted, because they need jars that are not published or not installed.
`

// overview is docs/reference/compatibility.md. It has one row for each product, however many suites test it.
func overview(clients []client, r results) []byte {
	b := bytes.NewBufferString(overviewHead)
	var products []string
	suites := map[string][]client{}
	for _, c := range clients {
		if c.Product != "" && suites[c.Product] == nil {
			products = append(products, c.Product)
		}
		suites[c.Product] = append(suites[c.Product], c)
	}
	for _, product := range products {
		of := suites[product]
		var caveats []string
		if slices.ContainsFunc(of, func(c client) bool { return c.Legacy }) {
			caveats = append(caveats, "It uses [old requests](old-clients.md) that Kafka 4 has removed.")
		}
		for _, c := range of {
			if c.Caveat != "" {
				caveats = append(caveats, c.Caveat)
			}
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s |\n", product, works(of, r, "kbroker"), works(of, r, "kbroker"+secureSuffix), strings.Join(caveats, " "))
	}
	b.WriteString(overviewFoot)
	return b.Bytes()
}

// works sums up the runs of a product's suites against one broker.
func works(suites []client, r results, broker string) string {
	answer := "Not tested"
	for _, c := range suites {
		t, ran := r[c.Name][broker]
		if !ran {
			continue
		}
		if len(t.Failed)+len(t.Skipped)+c.later() > 0 {
			return "Partly"
		}
		answer = "Yes"
	}
	return answer
}
