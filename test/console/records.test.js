// The daily work with records, on what Debezium has written. debezium/record.sh has captured that.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, test } from 'node:test';
import { keepOpen, startBrowser, startCluster, startProxy } from './harness.js';
import { check, choose, download, fill, logIn, openPage, press, problems, see, shot, unfold, visit } from './steps.js';

const markup = '<img/src=x>,"&#?';
let cluster, browser, page;

/** @type {(text: string) => object[]} */
const parseLines = (text) => text.split('\n').filter(Boolean).map((line) => JSON.parse(line));
/** The records lose their timestamps, so that no retention applies to them. */
const [customers, orders] = ['shop.public.customers', 'bare.public.orders'].map((topic) =>
  parseLines(readFileSync(`${import.meta.dirname}/debezium/${topic}.jsonl`, 'utf8')).map(({ key, value, headers }) => ({ key, value, headers })));
/** @type {(topic: string, records: object[]) => Promise<object>} */
const produce = (topic, records) => cluster.command(`produce ${topic} --format json`, JSON.stringify(records));
/** @type {(topic: string, flags?: string) => Promise<object[]>} */
const consume = async (topic, flags = '') => parseLines((await cluster.command(`consume ${topic} --until end --format json${flags}`)).stdout);
/** @type {(record: object) => object} */
const content = ({ key, value, valueBase64, headers }) => ({ key, value, valueBase64, headers });
/** @param {number} offset */
const open = (offset) => press(`Open offset ${offset} of partition 0`);
/** @type {(label: string, old: string, text: string) => Promise<void>} */
const replace = async (label, old, text) => fill(label, (await page.getByLabel(label, { exact: true }).inputValue()).replace(old, text));

/**
 * Checks that no markup has become an element, and that the view fits a phone. The second screenshot is narrow and dark.
 * @param {string} name
 */
async function look(name) {
  assert.equal(await page.locator('main, dialog').locator('img, b').count(), 0);
  await shot(name);
  const usual = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 1500 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await shot(`${name}-phone`);
  const overflow = await page.evaluate(() => [...document.querySelectorAll('html, dialog')].some((e) => e.scrollWidth > e.clientWidth));
  await page.setViewportSize(usual);
  await page.emulateMedia({ colorScheme: 'light' });
  assert.ok(!overflow, `${name} is wider than a phone`);
}

before(async () => {
  [cluster, browser] = [await startCluster('--nodes', '1'), await startBrowser()];
  page = await openPage(browser, await startProxy(cluster.console));
  await page.setViewportSize({ width: 1280, height: 960 });
  await cluster.command('topic create customers --config cleanup.policy=compact');
  await cluster.command('topic create orders dead repaired --config retention.ms=-1');
  await produce('customers', customers);
  await produce('orders', orders.map((r, i) => ({ ...r, timestamp: new Date(2025, 0, 1, i === 6 ? 2 : i).toISOString() })));
  await visit('topics');
  await logIn('admin', cluster.password);
  await see('customers');
});

afterEach(async () => {
  await page.keyboard.press('Escape');
  assert.deepEqual(problems.splice(0), []);
});
after(() => Promise.all([browser?.close(), cluster?.close()]));

test('change events show their operation and what has changed', async () => {
  await visit('topic?name=customers');
  await see(/^updateemail: "c4@example.com" → "new@example.com", credit: 401.00 → 250.00$/, 'td');
  await see('insertid: 1005, name: "<img src=x onerror=alert(1)> Müller", email: null, born: "1969-07-20", credit: -0.05', 'td');
  await see('deleteid: 1002, name: "<b>Customer</b> 2"', 'td');
  await look('changes');
  await open(5);
  await see('credit401.00250.00', 'dialog tr');
  await look('change');
  await visit('topic?name=orders');
  await see(/^updatenew row: id: 1001.*parcel: 9007199254740993$/, 'td');
  await open(5);
  await see('REPLICA IDENTITY FULL', 'dialog');
});

test('the first screen has records, and a link opens the controls that it uses', async (t) => {
  const rowsOnScreen = () => page.locator('tbody tr').evaluateAll((rows) => rows.filter((r) => r.getBoundingClientRect().bottom <= innerHeight).length);
  const usual = page.viewportSize();
  t.after(() => page.setViewportSize(usual)); // After a failure, the other tests would run on a phone.
  await visit('topics');
  await visit('topic?name=customers');
  await see('Müller', 'td');
  for (const [width, height, least] of [[1366, 768, 8], [360, 740, 2]]) {
    await page.setViewportSize({ width, height });
    const rows = await rowsOnScreen();
    assert.ok(rows >= least, `${rows} records at ${width} by ${height}`);
  }
  await page.setViewportSize(usual);
  await page.getByLabel('JSON field').waitFor({ state: 'hidden' });
  await visit('topic?name=customers&field=after.id&text=1005');
  await page.getByLabel('JSON field').waitFor();
  await press('More options');
  await see('More options (in use)', 'button');
});

test('JSON is readable in any script, and is copied as it is stored', async () => {
  const value = String.raw`{"city":"\u6771\u4eac \ud83d\ude00","path":"C:\\u0041","quote":"\u0022","turn":"\u202e","tag":"\u003cb\u003ex","id":9007199254740993}`;
  await cluster.command('topic create cities');
  await produce('cities', [{ key: markup, value }]);
  await visit('topic?name=cities');
  await see('{"city":"東京 😀"', 'td');
  await see(/^JSON$/, 'td[data-label=Format]');
  await open(0);
  assert.equal(await page.locator('dialog pre').nth(1).textContent(), String.raw`{
  "city": "東京 😀",
  "path": "C:\\u0041",
  "quote": "\u0022",
  "turn": "\u202e",
  "tag": "<b>x",
  "id": 9007199254740993
}`);
  await look('json');
  const pasted = async (what) => {
    await press(`Copy the ${what}`);
    await see('Copied', `button[aria-label="Copy the ${what}"]`);
    await page.keyboard.press('Escape');
    await fill('Text', '');
    await page.keyboard.press('Control+V');
    return page.getByLabel('Text', { exact: true }).inputValue();
  };
  assert.equal(await pasted('value'), value);
  await page.evaluate(() => Object.defineProperty(navigator, 'clipboard', { value: undefined })); // as without HTTPS on another host
  await open(0);
  assert.equal(await pasted('key'), markup);
  await page.reload();
});

test('text that only begins like JSON stays text', async () => {
  const long = 'x'.repeat(5000);
  const cases = [
    [`[2027-01-04 12:00] INFO ${long}`, 'text', '[2027-01-04 12:00] INFO'],
    [String.raw`[1] C:\u0041bc`, 'text', String.raw`[1] C:\u0041bc`],
    [String.raw`[1, 2] C:\u0041bc ${long}`, 'text', String.raw`[1, 2] C:\u0041bc`],
    [String.raw`{"a":"\u0041bc"`, 'text', String.raw`{"a":"\u0041bc"`],
    [String.raw`{"a":[1,{"b":"\u0041bc, ${long}"}]}`, 'JSON', '{"a":[1,{"b":"Abc,'],
    [JSON.stringify(Array(1000).fill(true)), 'JSON', '[true,'],
  ];
  await cluster.command('topic create lines');
  await produce('lines', cases.map(([value]) => ({ value })));
  await visit('topic?name=lines&from=oldest');
  await see('INFO', 'td');
  assert.deepEqual(await page.locator('td[data-label=Format]').allTextContents(), cases.map(([, format]) => format));
  const listed = await page.locator('td[data-label=Value]').allTextContents();
  assert.deepEqual(cases.map(([, , start], i) => listed[i].slice(0, start.length)), cases.map(([, , start]) => start));
});

test('a table says that an open transaction hides its last records', async (t) => {
  await cluster.command('topic create prices --config cleanup.policy=compact');
  await produce('prices', [{ key: 'tea', value: 'three' }]);
  const producer = cluster.command('produce prices --key-separator = --transactional-id pricing', keepOpen);
  t.after(() => producer.child.stdin.end());
  producer.child.stdin.write('coffee=four\n');
  await cluster.command('consume prices --from-beginning --isolation read_uncommitted --count 2');
  await produce('prices', [{ key: 'tea', value: null }]);
  await visit('topic?name=prices&table=1');
  await see('An open transaction hides the last records of 1 partition');
  await see('three', 'td');
  await look('table-behind-transaction');
  await visit('topic?name=prices');
  await see('four', 'td');
  assert.deepEqual(parseLines(readFileSync(await download('Download page'), 'utf8')).map((r) => r.value), ['three']);
  await see('Saved 1 record, without 2 in or behind open transactions', '#toast p');
  await cluster.command('group reset blocked --topic prices --to-offset 1 --execute');
  await visit('transactions');
  await see(/^pricingOngoing.*blocked/, 'tr');
  await visit('topic?name=prices&table=1');
  producer.child.stdin.end();
  await producer;
  await cluster.command('consume prices --from-beginning --isolation read_committed --count 3');
  await page.reload();
  await see('four', 'td');
  assert.doesNotMatch(await page.locator('main').textContent(), /open transaction|three/);
});

test('a compacted topic is shown as its current table', async () => {
  const write = (count, value) => produce('stock', Array.from({ length: count }, (_, i) => ({ key: `item-${i}`, value })));
  await cluster.command('topic create stock --config cleanup.policy=compact --config min.compaction.lag.ms=86400000');
  await write(70, 'old');
  await write(60, 'new');
  await write(5, null);
  await visit('topic?name=stock&from=oldest');
  await check('Current table');
  await see('50 records in 55 offsets');
  assert.doesNotMatch(await page.locator('tbody').textContent(), /old|tombstone/);
  await look('table');
  await press('Continue', 'link');
  await see('15 records in 80 offsets');
  await fill('Text', 'old');
  await press('Search');
  await see('10 records in 135 offsets');
});

test('fields become columns, and the link keeps them', async () => {
  await visit('topic?name=customers');
  await see('Müller', 'td');
  await press('Columns…');
  await check('after.name');
  await check('after.credit');
  await fill('Other fields, with commas between them', 'key:id');
  await look('choose-columns');
  await press('Show');
  await see(/^250.00$/, 'td[data-label="after.credit"]');
  await look('columns');
  await fill('Text', '1969-07-20');
  await press('Search');
  await see('1 record in 9 offsets');
  await page.reload();
  await see(/^1005$/, 'td[data-label="key:id"]');
});

test('a search has a time range and several conditions', async () => {
  const condition = async (n, field, text) => {
    const group = page.getByRole('group', { name: `Condition ${n}` });
    await group.getByLabel('JSON field').fill(field);
    await page.getByLabel('Text', { exact: true }).nth(n - 1).fill(text);
  };
  await visit('topic?name=orders');
  await see('orders', 'h1');
  await unfold();
  await fill('Since', '2025-01-01T01:00');
  await fill('Before', '2025-01-01T05:00');
  await condition(1, 'after.status', 'open');
  await press('And…');
  await see('5 records in 8 offsets');
  await condition(2, 'op', 'r');
  await choose('Match', 'not-equals');
  await press('Search');
  await see('2 records in 8 offsets');
  await look('conditions');
  await page.getByRole('button', { name: 'Remove' }).first().click();
  await page.getByRole('group', { name: 'Condition 2' }).waitFor({ state: 'detached' });
  assert.equal(await page.getByLabel('JSON field').inputValue(), 'op');
});

test('the page of a key shows its history, and what its tombstone waits for', async () => {
  await visit('topic?name=customers');
  await see('customers', 'h1');
  await open(1);
  await press('Key history', 'link');
  await see(/tombstone.*delete.*update.*snapshot/s, 'tbody');
  await see(/^compaction.*begins only when compaction reaches it.*last record of its partition/, '.waits');
  assert.doesNotMatch(new URL(page.url()).hash, /1002/);
  await look('key-history');
  await produce('customers', customers.slice(0, 1));
  await cluster.command('compaction run customers --wait');
  await press('Refresh');
  await see('1 record in');
  await see(/^retention delete.retention.ms .* That ends in 24 h, at [-\d :]+\.$/, '.waits');
});

test('dead letters are sent back unchanged, or edited', async () => {
  const headers = [{ key: '__connect.errors.topic', value: 'repaired' }, { key: markup, value: markup }, { key: 'offset', valueBase64: 'AP8=' }];
  await cluster.command('schema register repaired-value -',
    '{"type":"record","name":"Payment","fields":[{"name":"note","type":["null","string"]},{"name":"day","type":{"type":"int","logicalType":"date"}}]}');
  await produce('dead', [customers[4], customers[5], { key: '{"id": 7}', value: '{"note":null,"day":' }].map((r) => ({ ...r, headers })));
  await cluster.command('produce dead --value-schema repaired-value -H __connect.errors.topic=repaired', '{"note":{"string":"tpyo"},"day":1}\n');
  const dead = (await consume('dead')).map(content);
  await visit('topic?name=dead');
  await see('{"note":"tpyo","day":"1970-01-02"}', 'td');
  await press('Columns…');
  await check(`header:${JSON.stringify(markup)}`);
  await press('Show');
  await see(markup, 'td');
  await check('Select all');
  await page.getByLabel('Select offset 2 of partition 0').uncheck();
  await press('Send 3 again…');
  await look('send-again');
  await press('Send');
  await see('Sent 3 records to repaired', '#toast p');
  assert.deepEqual((await consume('repaired')).map(content), dead.toSpliced(2, 1));

  await open(0);
  await press('Edit and send…');
  await page.locator('option[value="subject:repaired-value"]').waitFor({ state: 'attached' });
  await choose('The value is', 'envelope');
  await replace('Value', '"email": null', '"email": m@example.com');
  await press('Send');
  await see('The value is not valid JSON', 'dialog');
  await replace('Value', 'm@example.com', '"m@example.com"');
  await page.getByLabel('__connect.errors.topic').uncheck();
  await look('edit');
  await press('Send');
  await see('offset 3', '#toast p');
  await open(3);
  await press('Edit and send…');
  await replace('Value', 'tpyo', 'typo');
  await press('Send');
  await see('offset 4', '#toast p');
  await open(2);
  await press('Edit and send…');
  await replace('Value', '"day":', '"day":2}');
  await press('Send');
  await see('offset 5', '#toast p');
  const [event, typo, broken] = (await consume('repaired', ' --decode')).slice(3);
  assert.deepEqual(content(event), { ...dead[0], value: dead[0].value.replace('"email":null', '"email":"m@example.com"'), headers: dead[0].headers.slice(1) });
  assert.match(JSON.stringify(typo), /typo.*AVRO|AVRO.*typo/);
  assert.match(JSON.stringify(broken), /AVRO/);
  assert.equal(broken.key, '{"id": 7}');
});

test('an edit of Avro or Protobuf changes only the edited bytes', async () => {
  const fields = [{ name: 'note', type: 'string' }, { name: 'id', type: 'long' }, { name: 'raw', type: 'bytes' },
    { name: 'total', type: ['null', { type: 'bytes', logicalType: 'decimal', precision: 30, scale: 2 }] }];
  await cluster.command('topic create encoded');
  await cluster.command('schema register avro -', JSON.stringify({ type: 'record', name: 'Paid', fields }));
  await cluster.command('schema register proto - --type protobuf', 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Other {} ' +
    'message Paid { string note = 1; int64 id = 2; bytes raw = 3; google.protobuf.Timestamp at = 4; optional int32 zero = 5; }');
  await cluster.command('produce encoded --value-schema avro',
    '{"note":"tpyo","id":9007199254740993,"raw":"\\u00ff\\r\\u0085","total":{"bytes":12345678901234567890.10}}\n');
  await cluster.command('produce encoded --value-schema proto --value-message Paid',
    '{"note":"tpyo","id":"9007199254740993","raw":"/w0=","at":"2025-01-01T00:00:00.000000001Z","zero":0}\n');
  const unknownField = '\x78\x01';
  await produce('encoded', [{ valueBase64: btoa(atob((await consume('encoded'))[1].valueBase64) + unknownField) }]);
  await visit('topic?name=encoded');
  await see('encoded', 'h1');
  for (const offset of [0, 1, 2]) {
    await see(`${offset + 3} records in`); // A copy moves the rows down.
    await open(offset);
    await press('Edit and send…');
    await fill('To topic', 'encoded');
    await replace('Value', 'tpyo', 'typo');
    await press('Send');
    await see(`encoded, partition 0, offset ${offset + 3}`, '#toast p');
  }
  const stored = (await consume('encoded')).map((r) => atob(r.valueBase64));
  assert.deepEqual(stored.slice(3), stored.slice(0, 3).map((value) => value.replace('tpyo', 'typo')));
});

test('a repair keeps its line ends, and asks for a partition that is unclear', async () => {
  const values = ['MSH|tpyo\rPID|1\r', 'MSH|tpyo\rOBX|one\ntwo\r\nPID|1\r'];
  const headers = [...Array(20).fill({ key: 'retry', value: '1' }), { key: 'kafka_original-topic', value: 'patients' }];
  await cluster.command('topic create patients patients-dlt --partitions 6');
  await produce('patients-dlt', values.map((value) => ({ partition: 0, key: 'foobar', value, headers })));
  await produce('patients', [{ partition: 2, key: 'by hand', value: 'x' }]);
  await visit('topic?name=patients-dlt');
  await see('MSH', 'td');
  for (const offset of [0, 1]) {
    await open(offset);
    await press('Edit and send…');
    await replace('Value', 'tpyo', 'typo\nEVN');
    if (offset === 0) {
      await press('Send');
      await see('unclear where a key belongs in patients', 'dialog');
      await look('unclear');
      await choose('If that is unclear', 'librdkafka');
    }
    assert.equal(await page.locator('[name=ifUnclear]').inputValue(), 'librdkafka'); // It is remembered for the second record.
    await press('Send');
    await see(`patients, partition ${0x9ef61f95 % 6}, offset ${offset}`, '#toast p'); // This is the key's CRC-32.
  }
  assert.deepEqual((await consume('patients')).filter((r) => r.key === 'foobar').map((r) => r.value), values.map((value) => value.replace('tpyo', 'typo\rEVN')));
});

test('the first key of a new topic is simply sent', async () => {
  await cluster.command('topic create fresh --partitions 3');
  await visit('topic?name=fresh');
  await press('Produce');
  await fill('Key', 'first');
  await press('Send');
  await see('Written to partition', '#toast p');
});

test('dead letters keep their order, and none is sent twice', async () => {
  const sent = async () => (await consume('retried')).map((r) => r.value);
  const send = async (n) => {
    await press(`Send ${n} again…`);
    await fill('To topic', 'retried');
    await press('Send');
  };
  await cluster.command('topic create letters --partitions 3');
  await cluster.command('topic create retried');
  const start = Date.now() - 60_000;
  await produce('letters', [[1, 1], [0, 2], [2, 3], [1, 4], [0, 6], [0, 5]].map(([partition, second], i) =>
    ({ partition, value: `v${i + 1}`, timestamp: new Date(start + 1000 * second).toISOString() })));
  await visit('topic?name=letters');
  await see('6 records in');
  await check('Select all');
  await open(0);
  await press('Edit and send…');
  await fill('To topic', 'retried');
  await replace('Value', 'v2', 'repaired');
  await press('Send');
  await see('Sent 1 record', '#toast p');

  await page.route(/api\/topic\/resend/, async (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await send(5);
  await see('the records may have been written', 'dialog');
  await press('Send');
  await see('Sent 5 records', '#toast p');
  assert.deepEqual(await sent(), ['repaired', 'v1', 'v3', 'v4', 'v5', 'v6']);
});

test('a send or an erasure leaves a new topic of the same name alone, and says so after its dialog was closed', async () => {
  const create = async (value) => {
    await cluster.command('topic create reborn --config cleanup.policy=compact');
    await produce('reborn', [{ key: 'k', value }]);
  };
  const recreate = (value) => cluster.command('topic delete reborn').then(() => create(value));
  await create('first life');
  await visit('topic?name=reborn');
  await see('first life', 'td');
  await check('Select all');
  await press('Send 1 again…');
  await fill('To topic', 'reborn');
  await page.route(/api\/topic\/resend/, (route) => recreate('second life').then(() => route.continue()), { times: 1 });
  await press('Send');
  await press('Close');
  await see('Nothing was sent, because topic reborn was deleted and created again', '#kept');
  await press('Dismiss');

  await press('Erase keys…');
  await fill('Key', 'k');
  await press('Preview');
  await fill('Type the name of the topic', 'reborn');
  await recreate('third life');
  await press('Erase 1 key');
  await see(/Nothing was erased.*deleted and created again/, 'dialog');
  await press('Close');
  await press('Dismiss');
  assert.deepEqual((await consume('reborn')).map((r) => r.value), ['third life']);
});

test('a search goes on by itself until it is stopped', async () => {
  // The partitions share the budget of a request, so with many of them a few megabytes need several.
  await cluster.command('topic create haystack --partitions 64');
  await produce('haystack', Array.from({ length: 60 }, (_, i) => ({ partition: 0, key: i % 59 ? 'hay' : 'needle', value: 'x'.repeat(100_000) })));
  await page.route(/api\/records.*cursor/, () => {}, { times: 1 }); // The second request gets no answer.
  await visit('topic?name=haystack&text=needle');
  await see(/Searching: \d+ of 60 offsets/);
  await look('searching');
  await press('Stop');
  await see(/The search has stopped after \d+ of 60 offsets.*1 record in.*Continue/s);
  await page.reload();
  await see('2 records in 60 offsets');
  assert.equal(await page.getByRole('link', { name: 'Continue' }).count(), 0);
});

test('a partition and a topic are emptied after a preview', async () => {
  await cluster.command('topic create scratch --partitions 2');
  await produce('scratch', orders.map((r, i) => ({ ...r, partition: i % 2 })));
  await cluster.command(`consume scratch --group ${markup} --from-beginning --count 1`);
  await visit('topic?name=scratch&partition=1');
  await see('4 records');
  await press('Empty…');
  await press('Preview');
  await see(markup, 'dialog li');
  await fill('Type the name of the topic', 'scrach');
  await press('Delete these records');
  await see('Type the name scratch to confirm', 'dialog');
  await look('empty');
  await fill('Type the name of the topic', 'scratch');
  await press('Delete these records');
  await see('No records here');
  await press('Empty…');
  await choose('Delete the records of', '');
  await press('Preview');
  await see('The records in 5 offsets', 'dialog');
  await produce('scratch', [{ partition: 0, value: 'after the preview' }]);
  await fill('Type the name of the topic', 'scratch');
  await press('Delete these records');
  await see('Emptied scratch', '#toast p');
  assert.deepEqual((await consume('scratch')).map((r) => r.value), ['after the preview']);
});

test('a record is erased once the cluster allows it', async () => {
  await cluster.command('topic create logs');
  await produce('logs', [{ value: 'started' }, { key: markup, value: 'login failed: user=ann password=hunter2' }]);
  await visit('topic?name=logs');
  await see('hunter2');
  await open(1);
  await press('Erase this record…');
  await see('record.erasure.enable=true', 'dialog');
  await press('Close');
  await cluster.command('config alter broker default --set record.erasure.enable=true');
  await open(1);
  await press('Erase this record…');
  await fill('Reference for the receipt and the audit log', markup);
  await fill('Type the name of the topic', 'log');
  await press('Erase this record');
  await see('Type the name logs to confirm', 'dialog');
  await look('erase-record');
  await fill('Type the name of the topic', 'logs');
  await press('Erase this record');
  await press('Close');
  await see('is ready', '#kept');
  await press('Show');
  await see('Erased 1 record in 1 topic.', 'dialog');
  await see('1 record in');
  await look('erase-record-receipt');
  const file = await download('Download receipt');
  await cluster.command(`record verify ${file} --offset 0:1`);
  assert.deepEqual((await consume('logs')).map((r) => r.value), ['started']);
});

test('a group without commits has no lag of 0', async (t) => {
  const consumer = cluster.command('consume orders --group idle');
  consumer.catch(() => {}); // It is killed.
  t.after(() => consumer.child.kill('SIGKILL'));
  await visit('groups');
  await see(/^idle.*Stable11no commits$/, 'tr');
  await press('idle', 'link');
  await see('Lagunknownthe group has no commits');
  await press('Compare replicas', 'link');
  await see('Compare replicas', 'h1');
});

test('a newcomer is told what to ask for, and a denied page does not poll', async () => {
  await cluster.command('user set newcomer', 'secret\n');
  await page.clock.install();
  await visit('overview');
  await press('Log out');
  await logIn('newcomer', 'secret');
  await see('User:newcomer needs the permission DESCRIBE on the cluster');
  await see('No topics that User:newcomer may see', 'main[aria-busy=false]');
  assert.doesNotMatch(await page.locator('main').textContent(), /healthy|yet\. Try|changes allowed|0 offline/);
  assert.doesNotMatch(cluster.output(1), /newcomer is Denied/);
  await look('newcomer');
  let requests = 0;
  page.on('request', (request) => { requests += Number(request.url().includes('api/topic?')); });
  await visit('topic?name=orders');
  await see(/READ on topic orders.*User:newcomer/, 'main[aria-busy=false]');
  await look('denied');
  await page.clock.fastForward(60_000);
  await cluster.command('acl add --allow-principal User:newcomer --operation read --topic orders');
  assert.equal(requests, 1);
  await press('Try again');
  await see('To produce, User:newcomer needs the permission WRITE on this topic');
});

test('a paused page drops its records when the session has ended', async () => {
  await see('parcel', 'td');
  await press('Live');
  await cluster.command('user delete newcomer');
  await see('Log in', 'button');
});
