// What the Node.js programs share: the input and the output that ../doc.go describes.
const { AsyncLocalStorage } = require('node:async_hooks');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { createSecureContext } = require('node:tls');

const value = randomBytes(2000);
const tls = process.env.APPS_CA && { secureContext: createSecureContext({ ca: readFileSync(process.env.APPS_CA) }) };
const credentials = { username: 'app', password: 'app-secret' };

// life has the AbortController of the client that is at work. It is aborted when the client has crashed.
const life = new AsyncLocalStorage();

// describe includes the causes of an error, which tell more than "failed 4 times".
function describe(error) {
  const causes = [error.cause, ...(error.errors ?? [])].filter(Boolean).map(describe);
  return [error.message ?? error, ...new Set(causes)].join(': ');
}

class Application {
  #number = 0;
  hasCrashed = false;

  constructor(line) {
    const [kind, name, topic, group, , bootstrap, pace] = line.split(' ');
    Object.assign(this, { kind, name, topic, group, brokers: bootstrap.split(','), pace: Number(pace) });
  }

  say(word, ...fields) {
    if (!life.getStore()?.signal.aborted) {
      console.log([word, this.name, ...fields].join(' ').replaceAll('\n', ' '));
    }
  }

  report(word, error) {
    this.say(word, describe(error).slice(0, 500));
  }

  consumed(partition, offset) {
    this.say('read', partition, offset);
    this.say('done', offset);
  }

  // write passes one numbered record after another to send, until that throws or the client has crashed.
  async write(send) {
    while (!life.getStore().signal.aborted) {
      const key = String(this.#number++);
      await send({ key, value });
      await sleep(this.pace);
    }
  }

  // produce is write for an application that goes on after an error.
  produce(send) {
    return this.write((record) => send(record).then(() => this.say('done', record.key), (error) => this.report('error', error)));
  }
}

// keepRunning passes a signal to work, at which it should close its client.
async function keepRunning(work, app) {
  for (;;) {
    const client = new AbortController();
    const crashed = once(client.signal, 'abort');
    life.run(client, () => work(app, client.signal).then(() => client.abort(new Error('it has ended')), (error) => client.abort(error)));
    await crashed;
    app.report('crash', client.signal.reason);
    app.hasCrashed = true;
    await sleep(app.pace);
  }
}

async function serve(kinds) {
  // An error that a library throws outside of any call would end a real application's process.
  process.on('uncaughtException', (error) => {
    if (!life.getStore()) {
      throw error;
    }
    life.getStore().abort(error);
  });
  for await (const line of createInterface({ input: process.stdin })) {
    const app = new Application(line);
    keepRunning(kinds[app.kind], app);
  }
  process.exit();
}

module.exports = { credentials, serve, tls };
