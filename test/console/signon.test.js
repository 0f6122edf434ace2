// Single sign-on with the properties of the manual, on three brokers behind a load balancer that has no sticky sessions.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startBrowser, startCluster } from './harness.js';
import { makeCertificate, startBalancer, startProvider } from './provider.js';

const dir = mkdtempSync(join(tmpdir(), 'kbroker-signon-'));
const patienceMs = 1000 * (process.env.PATIENCE ?? 120);
const nodes = [1, 2, 3];
const signOn = 'Log in with single sign-on';
const problems = [];
let cluster, browser, balancer, provider, context, page;

/** @type {(text: string, where?: import('playwright-core').Page) => Promise<void>} */
const see = (text, where = page) => where.locator('body').filter({ hasText: text }).waitFor();
/** @type {(name: string) => Promise<void>} */
const press = (name) => page.getByRole('button', { name }).first().click();
/** @type {(name: string) => Promise<unknown>} */
const shot = async (name) => process.env.SHOTS && page.screenshot({ path: `${process.env.SHOTS}/signon-${name}.png` });
/** @type {() => Promise<import('playwright-core').Cookie | undefined>} */
const sessionCookie = async () => (await context.cookies()).find((cookie) => cookie.name.startsWith('kbroker-'));

/**
 * Reads a topic's description at each broker at once.
 * @param {import('playwright-core').Cookie} cookie
 * @returns {Promise<string>} The three HTTP statuses.
 */
async function statuses({ name, value }) {
  const answers = await Promise.all(balancer.targets.map((target) => fetch(`${target}/api/topic?name=orders`, { headers: { cookie: `${name}=${value}` } })));
  await Promise.all(answers.map((answer) => answer.text()));
  return answers.map((answer) => answer.status).join();
}

/**
 * @param {() => Promise<boolean>} condition
 * @returns {Promise<void>}
 */
async function until(condition) {
  for (const deadline = Date.now() + patienceMs; !await condition(); await sleep(200)) assert.ok(Date.now() < deadline, `${condition}`);
}

/**
 * Follows a link to the console, and logs in at the provider.
 * @param {string} [user]
 * @param {string} [base]
 * @returns {Promise<void>}
 */
async function logIn(user = 'alice', base = balancer.url) {
  await page.goto(`${base}#/topic?name=orders`);
  await press(signOn);
  await page.locator('[name=login]').fill(user);
  await page.locator('[name=password]').fill('any');
  await press('Sign-in');
  await press('Continue');
}

before(async () => {
  const certificate = makeCertificate(dir);
  balancer = await startBalancer(certificate);
  provider = await startProvider(certificate, balancer.url);
  const manual = readFileSync(join(import.meta.dirname, '../../docs/operate/single-sign-on.md'), 'utf8').match(/```properties([^`]+)/)[1];
  const settings = [
    ...manual.replaceAll('https://login.example.com', provider.issuer).replace('https://kafka.example.com/', balancer.url).trim().split(/\s+/),
    'audit.log.level=reads',
    `http.console.oidc.ca.location=${certificate.file}`,
    'listener.name.client.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ' +
      `ssl.truststore.type="PEM" ssl.truststore.location="${certificate.file}";`,
  ];
  cluster = await startCluster(...settings.flatMap((setting) => ['--set', setting]));
  balancer.targets = nodes.map((id) => cluster.output(id).match(/console +(http\S+)/)[1]);
  browser = await startBrowser();
  await cluster.command('topic create orders');
  await cluster.command('topic create salaries');
  await cluster.command('produce orders', 'first-order\n');
  await cluster.command('acl create --allow-principal User:alice@example.com --topic orders --operation read');
});

beforeEach(async () => {
  Object.assign(provider, { claims: {}, lifetime: 600, down: false, disabled: new Set(), refreshes: 0, revocations: 0 });
  context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 1200, height: 760 } });
  context.setDefaultTimeout(patienceMs);
  context.on('weberror', (error) => problems.push(error.error().stack));
  context.on('console', (message) => /Content Security|Trusted/.test(message.text()) && problems.push(message.text()));
  page = await context.newPage();
});

afterEach(async (t) => {
  if (!t.passed) t.diagnostic(await page.locator('body').innerText());
  await context.close();
  assert.deepEqual(problems.splice(0), []);
});

after(() => Promise.all([browser?.close(), cluster?.close()]).finally(() => rmSync(dir, { recursive: true })));

test('a person with a token of 100 kB follows a link, has their own permissions, and logs out everywhere', async () => {
  provider.claims = { groups: Array.from({ length: 2000 }, () => randomUUID()) };
  await logIn();
  await see('first-order');
  await see('alice@example.com');
  await shot('topic');
  assert.equal(page.url(), `${balancer.url}#/topic?name=orders`);
  const cookie = await sessionCookie();
  assert.deepEqual([cookie.secure, cookie.httpOnly, cookie.sameSite, cookie.path], [true, true, 'Strict', '/tools/kafka/api']);
  assert.equal(await statuses(cookie), '200,200,200');
  for (const target of balancer.targets) {
    const headers = { cookie: `${cookie.name}=${cookie.value}`, 'content-type': 'application/json' };
    const answer = await fetch(`${target}/api/topic/create?name=mine`, { method: 'POST', headers, body: '{"partitions":1}' });
    assert.match(`${answer.status} ${await answer.text()}`, /^403 .*your permissions do not allow this/);
  }
  const other = await context.newPage();
  await other.goto(`${balancer.url}#/topic?name=salaries`);
  await see('permissions do not allow', other);

  await press('Log out');
  await see(signOn, other); // although the provider still knows the person
  assert.equal(await statuses(cookie), '401,401,401');
  assert.equal(provider.revocations, 1);
  await press('Yes, sign me out');
  await see(signOn);
  await shot('login');
  await press(signOn);
  await see('Sign-in');
  const logs = nodes.map(cluster.output).join();
  for (const action of ['ConsoleLogin', 'ConsoleRecords', 'ConsoleTopicCreate']) assert.match(logs, new RegExp(`"${action}".*User:alice@example.com`));
  assert.doesNotMatch(logs, /eyJ[\w-]{30}|SECRET/);
});

test('a session outlasts its tokens and an outage of the provider, but not its account', async () => {
  provider.lifetime = 6;
  await logIn();
  await see('first-order');
  const cookie = await sessionCookie();
  await until(async () => {
    assert.equal(await statuses(cookie), '200,200,200');
    return provider.refreshes >= 2;
  });
  provider.down = true;
  await see('identity provider is not available');
  assert.equal(await statuses(cookie), '502,502,502');
  provider.down = false;
  await until(async () => await statuses(cookie) === '200,200,200');
  provider.disabled.add('alice');
  await see(signOn);
  assert.equal(await statuses(cookie), '401,401,401');
});

test('a refresh that changes the groups changes the permissions at once', async () => {
  await cluster.command('acl create --deny-principal Group:temps --topic orders --operation all');
  provider.lifetime = 6;
  await logIn();
  await see('first-order');
  const cookie = await sessionCookie();
  Object.assign(provider, { claims: { groups: ['temps', '<img/src=x>'] }, lifetime: 600 });
  const headers = { cookie: `${cookie.name}=${cookie.value}` };
  await until(async () => {
    await statuses(cookie);
    return (await (await fetch(`${balancer.targets[0]}/api/session`, { headers })).json()).groups.length > 0;
  });
  assert.equal(await statuses(cookie), '403,403,403');
  await see('one of your groups ["<img/src=x>", "temps"]');
  await press('Your groups');
  await see('Group:<img/src=x>');
});

test('a wrong audience, issuer, state, nonce, challenge or redirect lets nobody in', async () => {
  provider.claims = { aud: '<img/src=x>' };
  await logIn();
  await see('audience is ["<img/src=x>"]');
  await page.setViewportSize({ width: 380, height: 700 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByText('Use a Kafka login').click();
  await shot('refused');
  provider.claims = { iss: 'urn:another' };
  await press(signOn);
  await see('issuer is "urn:another"');
  provider.claims = {};
  for (const [name, value, refusal] of [
    ['state', 'another', 'did not begin in this browser tab'],
    ['nonce', 'another', 'nonce belongs to another login'],
    ['code_challenge', 'a'.repeat(43), 'invalid_grant'],
    ['redirect_uri', `${balancer.url}elsewhere`, 'invalid_redirect_uri'],
  ]) {
    // With page.route, the login does not go on in Firefox. The replacement lasts until the page leaves for the provider.
    await page.evaluate((parameter) => {
      const send = globalThis.fetch;
      globalThis.fetch = async (...request) => {
        const answer = await send(...request);
        if (!answer.url.includes('/api/signon')) return answer;
        const attempt = await answer.json();
        const url = new URL(attempt.url);
        url.searchParams.set(...parameter);
        return Response.json({ ...attempt, url });
      };
    }, [name, value]);
    await press(signOn);
    await see(refusal);
  }
  assert.equal(await sessionCookie(), undefined);
});

test('a password works on all brokers too', async () => {
  await page.goto(balancer.url);
  await page.getByText('Use a Kafka login').click();
  await page.getByLabel('User', { exact: true }).fill('admin');
  await page.getByLabel('Password').fill(cluster.password);
  await page.keyboard.press('Enter');
  await see('3 of 3');
  assert.equal(await statuses(await sessionCookie()), '200,200,200');
  await press('Log out');
  await see(signOn);
});

test("a login that begins at a broker's own address goes on by itself when the session's broker stops", async () => {
  await logIn('alice', `${balancer.targets[0]}/`);
  await see('first-order');
  const { value } = await sessionCookie();
  const holder = parseInt(value);
  balancer.targets.splice(nodes.indexOf(holder), 1);
  await cluster.control('stop', `${holder}`);
  await until(async () => (await sessionCookie()).value !== value);
  await see('first-order');
  assert.equal(page.url(), `${balancer.url}#/topic?name=orders`);
});
