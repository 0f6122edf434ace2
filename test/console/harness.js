// Starts a secured cluster of three nodes, a proxy that puts the console under a path, and a browser.
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { chromium } from 'playwright-core';
import { startFirefox } from './firefox.js';

const binary = process.env.KBROKER ?? join(import.meta.dirname, '../../bin/kbroker');
const settings = [
  'http.listener=127.0.0.1:0', 'http.console.access=write', 'offsets.topic.num.partitions=3', 'group.initial.rebalance.delay.ms=0',
  'log.cleaner.backoff.ms=500',
];

/** As the input of a command, this leaves its standard input to the caller. */
export const keepOpen = Symbol('keepOpen');

function run(args, input) {
  const result = promisify(execFile)(binary, args, { env: { ...process.env, KBROKER_PROFILES: 'off' } });
  if (input !== keepOpen) result.child.stdin.end(input);
  return result;
}

/** flags are further ones for kbroker cluster start. */
export async function startCluster(...flags) {
  const root = mkdtempSync(join(tmpdir(), 'kbroker-console-'));
  const dir = join(root, 'cluster');
  const control = (...args) => run(['cluster', ...args, '--dir', dir]);
  const find = (file, pattern) => readFileSync(join(dir, file), 'utf8').match(pattern)[1];
  const close = () => control('stop', '--kill').finally(() => rmSync(root, { recursive: true }));
  try {
    await control('start', '--secure', '--schema-registry', '--tiered', '--port', '0', ...flags, ...settings.flatMap((s) => ['--set', s]));
    const login = ['--bootstrap', find('1/server.properties', /CLIENT:\/\/([^,]+)/), '--command-config', join(dir, 'admin.properties')];
    return {
      console: find('1/output.log', /console +(http\S+)/),
      password: find('admin.properties', /password="(\w+)"/),
      command: (line, input) => run([...line.split(' '), ...login], input),
      bootstrap: login[1],
      adminProperties: login[3],
      asSource: login.join(' ').replace(/(^| )--/g, '$1--from-'),
      store: join(dir, 'tier'),
      output: (id) => readFileSync(join(dir, `${id}/output.log`), 'utf8'),
      signal: (id, name) => process.kill(Number(find(`${id}/pid`, /(\d+)/)), name),
      control,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** With ASSETS set to the folder of the assets, the proxy serves them from there, so that a change needs no new binary. */
export async function startProxy(target) {
  const prefix = '/tools/kafka';
  const server = http.createServer((request, response) => {
    if (!request.url.startsWith(prefix + '/')) return response.writeHead(404).end();
    const path = request.url.slice(prefix.length);
    request.pipe(http.request(target + path, { method: request.method, headers: request.headers, agent: false }, (answer) => {
      delete answer.headers['content-length'];
      response.writeHead(answer.statusCode, answer.headers);
      const asset = process.env.ASSETS && path.match(/^\/assets\/([\w/-]+\.\w+)$/);
      if (asset) answer.resume().on('end', () => response.end(readFileSync(join(process.env.ASSETS, asset[1]))));
      else answer.pipe(response);
    }).on('error', () => response.destroy()));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${server.address().port}${prefix}/`;
}

export function startBrowser() {
  if (process.env.FIREFOX) return startFirefox(execFileSync('which', [process.env.FIREFOX], { encoding: 'utf8' }).trim());
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim(),
    args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
      '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost'],
  });
}
