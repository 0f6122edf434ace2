'use strict';
// Consumes with the client that the first argument names, as ../../matrix/shapereaders.go describes. The client chooses
// the offsets that it commits.

const [name, , address, topic, groupId] = process.argv.slice(2);
const cluster = { brokers: [address], logLevel: 0 };
const options = { groupId, readUncommitted: process.env.COMPAT_ISOLATION !== 'read_committed', maxWaitTimeInMs: 200 };

/** @returns {Promise<void>} */
async function consume() {
  const confluent = name === 'confluent';
  const { Kafka } = confluent ? require('@confluentinc/kafka-javascript').KafkaJS : require('kafkajs');
  const consumer = confluent
    ? new Kafka({ kafkaJS: cluster }).consumer({ kafkaJS: { ...options, fromBeginning: true, autoCommitInterval: 200 } })
    : new Kafka(cluster).consumer(options);
  await consumer.connect();
  await consumer.subscribe(confluent ? { topic } : { topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => console.log(String(message.value ?? '')) });
}

consume();
