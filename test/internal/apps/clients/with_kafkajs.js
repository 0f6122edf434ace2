// The applications of KafkaJS, which ../doc.go describes. The argument is the folder of the library.
const { Kafka, logLevel } = require(process.argv[2]);
const { credentials, serve, tls } = require('./applications');

function connect(app) {
  const login = tls ? { ssl: tls, sasl: { mechanism: 'plain', ...credentials } } : {};
  return new Kafka({ brokers: app.brokers, logLevel: logLevel.NOTHING, ...login });
}

async function withProducer(app, options, work) {
  const producer = connect(app).producer(options);
  try {
    await producer.connect();
    await work(producer);
  } finally {
    producer.disconnect().catch(() => {});
  }
}

function produce(app) {
  return withProducer(app, {}, (producer) => app.produce((record) => producer.send({ topic: app.topic, messages: [record] })));
}

function transact(app) {
  const options = { transactionalId: app.name, idempotent: true, maxInFlightRequests: 1 };
  return withProducer(app, options, (producer) => app.write(async (record) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: app.topic, messages: [record] });
    await transaction.commit();
    app.say('done', record.key);
  }));
}

// After most crashes the library restarts the consumer by itself.
async function consume(app) {
  const consumer = connect(app).consumer({ groupId: app.group });
  const ended = new Promise((resolve) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      app.report('crash', payload.error);
      if (!payload.restart) {
        resolve();
      }
    });
  });
  await consumer.connect();
  await consumer.subscribe({ topics: [app.topic] });
  await consumer.run({ eachMessage: async ({ partition, message }) => app.consumed(partition, message.offset) });
  await ended;
}

serve({ producer: produce, transactions: transact, group: consume });
