'use strict';
// Drives kafka-node or kafkajs 1.0, named by the first argument, as ../../../matrix/oldclients.go describes.

const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const { promisify } = require('node:util');
const login = require('../login').kafkajs;

const [name, action, address, topic, option] = process.argv.slice(2);
const library = require(name);
const ssl = login?.ssl;
const sasl = login && { ...login.sasl, mechanism: 'plain' };
const codec = ['none', 'gzip'].indexOf(option);
const print = (message) => console.log(String(message.value ?? ''));

const kafkaNodeOptions = { kafkaHost: address, sslOptions: ssl, sasl };
const kafkajs = () => new library.Kafka({ clientId: name, brokers: [address], ssl, sasl, logLevel: library.logLevel.NOTHING, connectionTimeout: 30_000 });

const client = {
  'kafka-node': {
    async produce(messages) {
      const producer = new library.Producer(new library.KafkaClient(kafkaNodeOptions));
      await once(producer, 'ready');
      await promisify(producer.send).call(producer, [{ topic, messages, attributes: codec }]);
    },
    consume() {
      const options = { ...kafkaNodeOptions, groupId: option, fromOffset: 'earliest', autoCommitIntervalMs: 200, heartbeatInterval: 1000 };
      new library.ConsumerGroup(options, topic).on('message', print).on('error', console.error);
    },
  },
  kafkajs: {
    async produce(values) {
      const producer = kafkajs().producer();
      await producer.connect();
      await producer.send({ topic, compression: codec, messages: values.map((value) => ({ key: 'k', value })) });
    },
    async consume() {
      const consumer = kafkajs().consumer({ groupId: option, maxWaitTimeInMs: 200 });
      await consumer.connect();
      await consumer.subscribe({ topic, fromBeginning: true });
      await consumer.run({ eachMessage: async ({ message }) => print(message) });
    },
  },
}[name];

if (action === 'produce') {
  client.produce(readFileSync(0, 'utf8').trimEnd().split('\n')).then(() => process.exit(0));
} else {
  client.consume();
}
