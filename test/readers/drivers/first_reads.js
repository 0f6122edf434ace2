'use strict';
// The driver of KafkaJS, as ../doc.go describes. KafkaJS reads only through groups, so each read has a group of its own.
// It ignores the rack. If the leader names a replica whose broker has returned since the client got its metadata, KafkaJS fetches
// nothing until that metadata expires, five minutes later.

const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { Kafka, CompressionCodecs, CompressionTypes, logLevel } = require('kafkajs');

CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy');

const brokers = process.argv[2].split(',');

/** @type {Map<string, import('kafkajs').Consumer>} */
const running = new Map();

/**
 * @param {string} id
 * @param {Error | string} error
 * @returns {void}
 */
function report(id, error) {
  console.log(`${id} error ${JSON.stringify(String(error))}`);
}

/**
 * @param {string} id
 * @param {string[]} request
 * @returns {Promise<void>}
 */
async function consume(id, [topic, isolation, , pauseMs, slowMs]) {
  const slowUntil = Date.now() + Number(slowMs);
  const kafka = new Kafka({
    brokers,
    // The default of one second is too short for a busy machine.
    connectionTimeout: 30000,
    logLevel: logLevel.WARN,
    logCreator: () => ({ log }) => report(id, `${log.message} ${log.error ?? ''}`),
  });
  const consumer = kafka.consumer({
    groupId: `kafkajs-${id}`,
    readUncommitted: isolation !== 'read_committed',
    // KafkaJS sleeps this long before it turns to a new leader, and the default is a large part of the short delete.retention.ms.
    maxWaitTimeInMs: 500,
    maxBytesPerPartition: Number(slowMs) > 0 ? 1024 : undefined,
  });
  running.set(id, consumer);
  let next = 0;
  /** @returns {void} */
  function seekToNext() {
    if (next > 0) {
      consumer.seek({ topic, partition: 0, offset: String(next) });
    }
  }
  // A member that joins again, as after the loss of its coordinator, goes back to the group's offset. An application that keeps
  // a table in memory knows its own position, and continues there.
  consumer.on(consumer.events.GROUP_JOIN, seekToNext);
  // If KafkaJS learns of a new leader in the middle of a batch, it fetches from there meanwhile, and can deliver the batch's last
  // record twice. That also happens on Apache Kafka. This seek does not change the position, but discards such a response.
  consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => {
    if (payload.batchSize > 0) {
      seekToNext();
    }
  });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ message }) => {
      next = Number(message.offset) + 1;
      console.log(`${id} record ${message.offset} ${message.key.toString('hex')} ${message.value?.toString('hex') ?? ''}`);
      if (Date.now() < slowUntil) {
        await sleep(Number(pauseMs));
      }
    },
  });
}

readline.createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', (line) => {
  const [command, id, ...request] = line.split(' ');
  if (command === 'stop') {
    running.get(id).disconnect().catch((error) => report(id, error));
    running.delete(id);
  } else {
    consume(id, request).catch((error) => report(id, error));
  }
});
