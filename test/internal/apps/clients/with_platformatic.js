// The applications of @platformatic/kafka, which ../doc.go describes. The argument is the folder of the library.
const { credentials, serve, tls } = require('./applications');

const library = import(`${process.argv[2]}/dist/index.js`);

function options(app) {
  const login = tls ? { tls, sasl: { mechanism: 'PLAIN', ...credentials } } : {};
  return { clientId: app.name, bootstrapBrokers: app.brokers, ...login };
}

async function produce(app) {
  const { Producer } = await library;
  const producer = new Producer({ ...options(app), idempotent: app.kind === 'idempotent' });
  await app.produce(({ key, value }) => producer.send({ messages: [{ topic: app.topic, key: Buffer.from(key), value }] }));
}

let starts = 0;

// A consumer that has crashed often cannot leave its group, which then waits for a minute or two on any broker. So the next one takes
// another group, and the records that it misses count as a reset.
async function consume(app, signal) {
  const { Consumer } = await library;
  const consumer = new Consumer({ ...options(app), groupId: app.hasCrashed ? `${app.group}-${starts++}` : app.group });
  signal.onabort = () => Promise.resolve().then(() => consumer.close(true)).catch(() => {});
  for await (const message of await consumer.consume({ topics: [app.topic], mode: 'committed' })) {
    app.consumed(message.partition, message.offset);
  }
}

serve({ producer: produce, idempotent: produce, group: consume });
