// One visit to the console, in order.
import assert from 'node:assert/strict';
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { after, afterEach, before, test } from 'node:test';
import { startBrowser, startCluster, startProxy } from './harness.js';
import { check, choose, download, fill, logIn, openPage, patienceMs, press, problems, see, shot, unfold, visit } from './steps.js';

const markup = '<img/src=x>&../#?';
// An escape sequence, a line break and a character that reverses the text behind it, and how the console shows them.
const [controls, controlsShown] = ['a\u001b[2Jb\nc\u202etxt', 'a\\u001b[2Jb\\nc\\u202etxt'];
let cluster, browser, page, base;

const lines = (length, line) => Array.from({ length }, (_, i) => line(i) + '\n').join('');

before(async () => {
  cluster = await startCluster();
  base = await startProxy(cluster.console);
  browser = await startBrowser();
  page = await openPage(browser, base);

  await cluster.command('topic create orders --partitions 3');
  await cluster.command('topic create customers --config cleanup.policy=compact --config delete.retention.ms=500 --config max.compaction.lag.ms=1000');
  await cluster.command('produce orders --key-separator =', lines(120, (i) => `order-${i}={"id":${i},"status":"paid","total":${i * 7}.50}`));
  await cluster.command('produce customers --key-separator =', lines(40, (i) => `${i}=active`));
  await cluster.command(`consume orders --group ${markup} --from-beginning --count 120`);
});

afterEach(() => assert.deepEqual(problems.splice(0), []));
after(() => Promise.all([browser?.close(), cluster?.close()]));

test('a login is needed', async () => {
  await visit('overview');
  await logIn('admin', 'wrong');
  await see('does not accept this login');
  await shot('login');
  await logIn('admin', cluster.password);
  await see('3 of 3');
  await press('Brokers', 'link');
  await see('follower');
  await shot('brokers');
});

test('records are paged and searched', async () => {
  await visit('topic?name=orders');
  await see('50 records in 50 offsets of 3 partitions');
  await shot('records');
  await fill('Text', 'order-11');
  await press('Search');
  await see('11 records in 120 offsets');
  await visit('topic?name=orders&from=time&at=1000&cursor=10,10,10');
  await see('50 records');
  await press('Continue', 'link');
  await see('40 records in 40 offsets');
});

test('records are searched by pattern and by field', async () => {
  await visit('topic?name=orders');
  await unfold();
  await choose('Match', 'regex');
  await fill('Text', '^ORDER-1[01]$');
  await press('Search');
  await see('No record in the searched offsets matches');
  await check('Ignore case');
  await press('Search');
  await see('2 records in 120 offsets');
  await fill('Text', 'order-(1');
  await press('Search');
  await see('The regular expression is not valid: missing closing )');
  await fill('JSON field', 'total');
  await choose('Match', 'equals');
  await fill('Text', '49.50');
  await press('Search');
  await see('1 record in 120 offsets');
  await see('order-7', 'td');
  await shot('search');
});

test('committed offsets are readable', async () => {
  await visit('topic?name=__consumer_offsets&field=topic&text=orders');
  await see('OffsetCommit', 'td');
  await see(`${markup} · orders · 0`, 'td[data-label=Key]');
  await shot('offsets');
});

test('a downloaded page can be produced again', async () => {
  const records = [
    { key: 'k', value: 'ü'.repeat(5000), headers: [{ key: 'h', value: null }, { key: 'b', valueBase64: '/wA=' }] },
    { keyBase64: 'AP8=', value: controls },
    { key: '', value: '' },
    { key: 'k', value: null },
  ];
  await cluster.command('topic create original copy --partitions 1');
  await cluster.command('produce original --format json', records.map((r) => JSON.stringify(r)).join('\n'));
  await visit('topic?name=original');
  await see('4 records');
  const file = await download('Download page');
  await cluster.command('produce copy --format json', readFileSync(file));
  const read = async (topic) => (await cluster.command(`consume ${topic} --from-beginning --count 4 --format json`)).stdout;
  assert.equal(await read('copy'), (await read('original')).replaceAll('"topic":"original"', '"topic":"copy"'));
  await cluster.command('topic delete original copy');
});

test('a topic is created, written, changed and deleted, and its text stays text', async () => {
  await visit('topics');
  await press('Create topic');
  await fill('Name', 'notes');
  await press('Create');
  await see('No records here');
  await press('Produce');
  await fill('Key', markup);
  await fill('Value', `{"id":9223372036854775807,"long":"${'ü'.repeat(1500)}end"}`);
  await press('Send');
  await see(markup, 'td');
  await press('Open offset 0 of partition 0');
  await see(/"id": 9223372036854775807,\s+"long": "ü+end"/, 'dialog');
  await shot('record');
  await press('Send again…');
  await fill('To topic', 'notes');
  await press('Send');
  await see('2 records in 2 offsets');
  await press('Add partitions');
  await press('Add');
  await see('has 2 partitions', '#toast p');
  await press('Settings', 'link');
  await see(/^retention.msAge at which segments are deleted.*604800000 7 days/, 'tr');
  await see(/^flush.ms.*9223372036854775807 never/, 'tr');
  await see(/^segment.bytes.*1073741824 1 GiB/, 'tr');
  await press('retention.ms');
  await fill('Value', '9007199254740993');
  await press('Save');
  await see('9007199254740993 about 285,616.4 yearsthis topic', 'tr');
  await press('Delete…');
  await fill('Type the name of the topic', 'notes');
  await press('Delete topic');
  await see('2 topics');
});

test('offsets are reset after a preview', async () => {
  await visit('groups');
  await press(markup, 'link');
  await see('Lag0offsets in 3 partitions');
  await press('Reset offsets');
  await page.getByLabel('Move to').selectOption('time');
  await fill('Local time', '2001-01-01T00:00');
  await press('Preview');
  await press('Commit these offsets');
  await see('Lag120offsets in 3 partitions');
  await shot('group');
});

test('lag and resets cover the partitions without a commit', async () => {
  await cluster.command('group reset partly --topic orders:0 --to-offset 5 --execute');
  await visit('groups');
  await see(/^partly.*Empty01115$/, 'tr');
  await press('partly', 'link');
  await press('Reset offsets');
  await page.getByLabel('Move to').selectOption('endOffset');
  await press('Preview');
  await press('Commit these offsets');
  await see('Committed 3 offsets', '#toast p');
  await see('Lag0offsets in 3 partitions');
  await cluster.command('group delete partly');
});

test('clients and rebalances are listed, and client ids stay text', async () => {
  // The command line has a fixed client id, so the answers get another one on their way.
  const answers = /api\/(clients|group\?)/;
  await page.route(answers, async (r) => {
    const response = await r.fetch();
    await r.fulfill({ response, body: (await response.text()).replaceAll('"kbroker-cli"', JSON.stringify(markup + controls)) });
  });
  await cluster.command('consume orders --group visitors --from-beginning --count 1');
  await visit('group?name=visitors');
  await see(`${markup}${controlsShown}127.0.0.1left`, 'tr');
  await shot('rebalances');
  await press('Clients', 'link');
  await see(`admin127.0.0.1${markup}${controlsShown}left`, 'tr');
  await shot('clients');
  await choose('One row for each', 'user');
  await see(/^admin\d/, 'tr');
  await see(/^UserConnections/, 'tr');
  await page.unrouteAll({ behavior: 'wait' });
  await cluster.command('group delete visitors');
});

test('users, ACLs and quotas are changed, and their names stay text', async () => {
  await visit('users');
  await press('Create user');
  await fill('Name', markup);
  await fill('Password', 'first-secret');
  await fill('Repeat the password', 'first-secre');
  await press('Create');
  await see('The two passwords differ', 'dialog');
  await fill('Repeat the password', 'first-secret');
  await press('Create');
  await see(`${markup}SCRAM-SHA-256 SCRAM-SHA-512`, 'tr');
  await shot('users');
  assert.doesNotMatch(await page.content(), /first-secret/);

  await visit('acls');
  await press('Create ACL');
  await fill('Principal', `User:${markup}`);
  await choose('Match', 'PREFIXED');
  await fill('Name', 'orders*');
  await check('read');
  await check('write');
  await press('Create');
  await see('matches no topic', 'dialog');
  await shot('acl-form');
  await fill('Name', 'orders');
  await press('Create');
  await see(`User:${markup}allowread, writetopics that begin with orders`, 'tr');
  await press('Delete…');
  await page.getByLabel('read', { exact: true }).uncheck();
  await press('Delete');
  await see('allowreadtopics', 'tr');

  await visit('quotas');
  await press('Set quota');
  await choose('Applies to', 'user,client-id');
  await fill('Name of the user', markup);
  await fill('Produce, bytes per second', '1048576');
  await press('Save');
  await see(`user ${markup}, default client id1.0 MiB/s`, 'tr');
  await press('Change');
  await fill('Produce, bytes per second', '');
  await fill('Request time, percent of one CPU', '12.5');
  await press('Save');
  await see('default client id12.5%', 'tr');
  await shot('quotas');
});

test('a user whom somebody else has just created keeps the password', async () => {
  await visit('users');
  await press('Create user');
  await cluster.command('user set twice', 'first\n');
  await fill('Name', 'twice');
  await fill('Password', 'second');
  await fill('Repeat the password', 'second');
  await press('Create');
  await see('The user twice exists already', 'dialog');
  await press('Close');
  await cluster.command('user delete twice');
});

test('control characters are shown as escapes, and such a user can be deleted', async () => {
  await cluster.command(`user set ${controls}`, 'secret\n');
  await visit('users?users.filter=txt');
  await see(controlsShown, 'td');
  await press('Delete…');
  await fill('Type the name of the user', controlsShown);
  await press('Delete user');
  await see('2 SCRAM users');
});

test('a user’s link shows the rules that apply to it, and misleading names get a notice', async () => {
  for (const user of ['al', 'alice', '*']) await cluster.command(`acl create --allow-principal User:${user} --operation describe --group rules`);
  await visit('users?users.filter=');
  await press('Create user');
  await fill('Name', 'al');
  await fill('Password', 'first-secret');
  await fill('Repeat the password', 'first-secret');
  await press('Create');
  await see('1 ACL for User:al existed already', 'dialog');
  await page.keyboard.press('Escape');
  await page.getByRole('row', { name: /^al / }).getByRole('link', { name: 'ACLs' }).click();
  await see('These are the rules for al');
  assert.deepEqual((await page.locator('tbody td:first-child').allTextContents()).toSorted(), ['User:*', 'User:al']);

  await visit('quotas');
  await press('Set quota');
  await fill('Name of the user', 'User:al');
  await fill('Produce, bytes per second', '1048576');
  await press('Save');
  await see('applies to nobody: write al', 'dialog');
  await page.keyboard.press('Escape');
  await cluster.command('acl delete --group rules');
  await cluster.command('user delete al');
});

test('a broker shows its settings with their sources, and its log levels', async () => {
  await visit('brokers');
  await press('Broker 2', 'link');
  await see(/^node.id.+2static$/, 'tr');
  await fill('Filter settings', 'jaas');
  await see('hidden', 'td');
  await fill('Filter settings', 'log.retention.ms');
  await press('log.retention.ms');
  await fill('Value', '86400000');
  await choose('Applies to', 'default');
  await press('Save');
  await see('(1 day) discards', 'dialog');
  await press('Change it anyway');
  await see('86400000 1 daydynamic, all brokers', 'tr');
  await press('log.retention.ms');
  await shot('setting');
  await check('Remove the dynamic value instead');
  await choose('Applies to', '2');
  await press('Save');
  await see('The value is set for all brokers, and not for broker 2', 'dialog');
  await choose('Applies to', 'default');
  await press('Save');
  await see(/^log.retention.ms.+not setdefault$/, 'tr');
  await press('Log levels', 'link');
  await press('root');
  await choose('Level', 'WARN');
  await press('Save');
  await see('rootWARN', 'tr');
});

test('a broker is demoted, and leads again', async () => {
  await visit('broker?name=2');
  await press('Demote');
  await shot('demote');
  await press('Move the leaders');
  await see('demoted', '.heading');
  await see(/^Leaders0/, '.tiles > div');
  await shot('demoted');
  await press('End demotion');
  await press('Let it lead');
  await see(/^Leaders[1-9]/, '.tiles > div');
});

test('charts show the last hour, and leave gaps open', async () => {
  await visit(`group?name=${encodeURIComponent(markup)}`);
  await see('All topics 120', 'figcaption');

  // A whole hour has to be canned: 60 values, a gap, 40 lower bounds and 60 values.
  const values = Array.from({ length: 180 }, (_, i) => (i >= 60 && i < 80 ? -1 : i));
  const line = { values, partial: values.slice(80, 120) };
  const json = { at: 1, chart: { start: Date.now() - 36e5, stepMs: 20_000, produced: line, consumed: line, lag: line, untracked: 0 } };
  await page.route(`${base}api/history`, (r) => r.fulfill({ contentType: 'application/json', json }));
  await visit('overview');
  await see('All groups 179', 'figcaption');
  const plot = page.locator('.plot').last();
  const stretches = async (selector) => (await plot.locator(selector).getAttribute('d')).split('M').slice(1)
    .map((path) => path.split('L').map((point) => parseInt(point))).map((steps) => [steps[0], steps.at(-1)]);
  assert.deepEqual(await stretches('.stroke:not(.partial)'), [[0, 59], [120, 179]]);
  assert.deepEqual(await stretches('.partial'), [[80, 120]]);
  const { width } = await plot.boundingBox();
  await plot.hover({ position: { x: width * 80 / 179, y: 20 } });
  await see('All groups at least 80', 'figcaption');
  await plot.press('ArrowLeft');
  await see('All groups no data', 'figcaption');
  await page.unroute(`${base}api/history`);
});

test('updates keep the focus and what was typed', async () => {
  await visit('topics');
  await see('customers');
  await page.keyboard.type('/ord');
  await cluster.command('produce orders', 'one more\n');
  await see(/^121$/, 'td[data-label="Max lag"]');
  await page.keyboard.type('x');
  await see('No topics match “ordx”');
});

test('the audit compares replicas', async () => {
  await visit('audit');
  await press('Compare');
  await see('All replicas agree');
  await shot('audit');
});

test('a protected topic is marked, and a group is told of deleted records', async () => {
  await cluster.command('topic create guarded --partitions 1');
  await cluster.command('produce guarded', 'a\nb\n');
  await cluster.command('consume guarded --group late --from-beginning --count 1');
  await cluster.command('topic delete-records guarded --all --execute');
  await cluster.command('topic alter guarded --config deletion.protection.enable=true');
  await visit('topic?name=guarded&tab=partitions');
  await see('protected', '.badge');
  await visit('group?name=late');
  await see('deleted before the group read them', '.notice');
  await cluster.command('topic alter guarded --config deletion.protection.enable=false');
  await cluster.command('group delete late');
  await cluster.command('topic delete guarded');
});

test('a key is looked up, and more partitions are confirmed before they split it', async () => {
  const write = (partition, text) => cluster.command(`produce people --key-separator : --null - --partition ${partition}`, text);
  const lookUp = (key) => fill('Key', key).then(() => press('Look up'));
  await cluster.command('topic create people --partitions 1 --config cleanup.policy=compact');
  await write(0, `${markup}:{"city":"Oslo"}\nbob:1\nbob:-\n`);
  await visit('topic?name=people&tab=partitions');
  await see(/^3$/, 'td[data-label=Records]');
  await press('Add partitions');
  await press('Add');
  await see('tombstones no longer delete them', 'dialog');
  await shot('risk');
  await press('Change it anyway');
  await see('Partition 1', 'td');
  await write(1, `${markup}:-\n`);
  await press('Look up key');
  await lookUp('bob');
  await see('The key is deleted', 'dialog');
  await lookUp('nobody');
  await see('No partition has this key', 'dialog');
  await lookUp(markup);
  await see(/several partitions.*tombstone.*"city": "Oslo"/s, 'dialog');
  await shot('lookup');
  await visit('audit');
  await fill('Topic', 'people');
  await press('Compare');
  await see('1 key of people in several partitions');
  await shot('split-keys');
});

test('a topic is compacted now, and a key is erased with a receipt', async () => {
  await cluster.command('produce people --key-separator : --partition 0', 'carol:1\ncarol:2\n');
  await visit('topic?name=people&tab=partitions');
  await press('Compact now');
  await press('Compact');
  await see('The topic is compacted on', 'dialog');
  await press('Close');
  await press('Erase keys…');
  await fill('Key', markup);
  await press('Preview');
  await see(markup, 'dialog td');
  await see('It also compacts the whole topic', 'dialog');
  await fill('Type the name of the topic', 'peple');
  await press('Erase 2 keys');
  await see('Type the name people to confirm', 'dialog');
  await fill('Type the name of the topic', 'people');
  await press('Erase 2 keys');
  await press('Close');
  await see(/^Erase keys in people: Receipt \S+ is ready/, '#kept');
  await shot('kept');
  await press('Show');
  await see(/No copy that the cluster controls.*freed disk blocks/s, 'dialog');
  await shot('erase');
  const file = await download('Download receipt');
  assert.deepEqual(JSON.parse(readFileSync(file)).topics[0].tombstones, { 0: 1 }); // partition 1 has only a tombstone
  await cluster.command(`key verify ${file} ${markup}`);
  assert.ok(await page.locator('dialog .scroll').evaluate((e) => e.scrollWidth <= e.clientWidth));
  await press('Close');
  await press('Dismiss');
  await cluster.command('topic delete people');
});

const long = (n) => Buffer.from(n.toString(16).padStart(16, '0'), 'hex');
const debeziumKey = (id) => JSON.stringify({
  schema: { type: 'struct', fields: [{ type: 'int32', optional: false, field: 'id' }], optional: false, name: 'shop.customers.Key' }, payload: { id },
});
const produceBytes = (topic, records) => cluster.command(`produce ${topic} --format json`, JSON.stringify(
  records.map(([key, value]) => ({ keyBase64: Buffer.from(key).toString('base64'), valueBase64: Buffer.from(value).toString('base64') }))));

test('windowed keys are readable, and a key is erased from its record', async () => {
  const windowed = (user, hour) => Buffer.concat([Buffer.from(user), long(Date.UTC(2026, 2, 15, hour)), Buffer.alloc(4)]);
  await cluster.command('topic create clicks --partitions 1 --config cleanup.policy=compact');
  await produceBytes('clicks', [[windowed('ann', 9), long(41)], [windowed('ann', 10), long(42)], [windowed('bob', 9), long(43)]]);
  await visit('topic?name=clicks');
  await see(/^bobwindow 2026-03-1/, 'td[data-label=Key]');
  await unfold();
  await choose('Show values as', 'long');
  await see(/^42$/, 'td[data-label=Value]');
  await shot('windowed-keys');
  await choose('Show keys as', 'uuid');
  await see(/^hex 62 6f 62/, 'td[data-label=Key]');
  await choose('Show keys as', 'window-store');
  await see(/^bobwindow/, 'td[data-label=Key]');
  await press('Open offset 0 of partition 0');
  await see('windowed text', 'dialog');
  await shot('windowed-record');
  await press('Erase this key…');
  await press('Preview');
  await fill('Type the name of the topic', 'clicks');
  await shot('erase-windows');
  await press('Erase 2 keys');
  await see('Erased 2 keys in 1 topic', 'dialog');
  await press('Close');
  assert.equal(JSON.parse((await cluster.command('consume clicks --table --json')).stdout).offset, 2);
  await cluster.command('topic delete clicks');
});

test('a person is found and erased in several topics', async () => {
  await cluster.command('topic create shop.customers shop.notes --partitions 1 --config cleanup.policy=compact');
  await cluster.command('topic create shop.orders --partitions 1');
  await produceBytes('shop.customers', [1003, 1004, 1005].map((id) => [debeziumKey(id), `{"name":"Customer ${id}"}`]));
  await produceBytes('shop.orders', [['{"id": 1004}', 'tea'], ['{"id": 1004}', 'milk']]);
  await produceBytes('shop.notes', [[markup, 'note']]);
  await visit('topic?name=shop.customers');
  await see(/^{"id":1004}$/, 'td[data-label=Key]');
  await shot('debezium-keys');
  await press('Find keys');
  await press('Find');
  await see('is empty', 'dialog');
  await fill('Key', '{"id":7}');
  await press('Find');
  await see(/No key matches.*Its keys look like this/s, 'dialog');
  await press('Close');

  await visit('topics');
  await see('Create topic');
  await press('Erase keys…');
  await fill('Topics, as a regular expression', 'shop\\..*');
  await choose('Select by', 'field');
  await fill('Field', 'id');
  await fill('Value', '1004');
  await fill('Reference for the receipt and the audit log', 'DSR-812');
  await shot('erase-form');
  await press('Preview');
  await see(/Found 2 keys in 2 topics.*None of its keys has the field id/s, 'dialog');
  await see(markup, 'dialog li');
  await shot('erase-preview');
  await press('Accept the warnings');
  await see('Erase 0 keys', 'dialog button:disabled'); // 1004 is also the whole key of an order
  await check('shop.customers');
  await shot('erase-topics');
  await fill('Type the regular expression again', 'shop\\..*');
  await press('Erase 1 key');
  await see(/Incomplete: values may remain in shop.notes, shop.orders.*DSR-812/s, 'dialog');
  await shot('erase-incomplete');
  await press('Close');
  assert.doesNotMatch((await cluster.command('consume shop.customers --from-beginning --until end')).stdout, /Customer 1004/);
});

test('turning compaction on says first what it will delete', async () => {
  const edit = async (path, setting) => {
    await visit(`${path}&tab=settings&settings.filter=${setting}`);
    await page.locator('tr').filter({ hasText: setting }).getByRole('button').press('Enter');
    await fill('Value', 'compact');
    await press('Save');
  };
  await edit('topic?name=shop.orders', 'cleanup.policy');
  await see('will permanently delete 1 of its 2 records', 'dialog');
  await shot('repeated-keys');
  await press('Close');
  await edit('broker?name=1', 'log.cleanup.policy');
  await see(/turns compaction on for every topic.*shop.orders/, 'dialog');
  await press('Close');
  assert.match((await cluster.command('config describe topic shop.orders cleanup.policy')).stdout, /policy +delete/);
  await cluster.command('topic delete shop.customers shop.notes shop.orders');
});

test('tiered storage shows where records are, and an outage of the store', async () => {
  await cluster.command('topic create archive --partitions 2 --config remote.storage.enable=true --config local.retention.ms=1');
  await cluster.command('produce archive --partition 0', lines(30, (i) => `cold-${i}`));
  await visit('topic?name=archive&tab=tier');
  await see(/^In the tier[1-9]/, '.tiles > div');
  await see(/^On disk0 B/, '.tiles > div');
  await shot('topic-tier');
  await press('Records', 'link');
  await see('30 records in 30 offsets');
  await visit('overview');
  await see(/^Size.*on disk, and .*B in the tier/, '.tiles > div');
  await shot('overview-tier');
  await visit('topics');
  await see(/^archive.*0 B[1-9].* in the tier/, 'tr');

  renameSync(cluster.store, `${cluster.store}-away`);
  await cluster.command('produce archive --partition 0', 'one more\n');
  await visit('tier');
  await see('Tier', 'nav[aria-label=Main]');
  await see(/cannot use the bucket.*Mount the volume/);
  await see(/^archive-0failing/, 'tr');
  await shot('tier');
  await press('archive-0');
  await see('The tier holds the offsets 0 to 29', 'dialog');
  await shot('tier-partition');
  await page.keyboard.press('Escape');
  rmSync(cluster.store, { recursive: true, force: true }); // a write that was under way may have left directories
  renameSync(`${cluster.store}-away`, cluster.store);
  await see(/^archive-0working/, 'tr');
  await cluster.command('topic delete archive');
});

test('hanging transactions and differences are listed', async () => {
  // A sound cluster has neither, so these answers are canned.
  const where = '"topic":"orders","partition":1';
  const answer = (path, fields) => page.route(`${base}api/${path}`, (r) => r.fulfill({ contentType: 'application/json', body: `{"at":1,${fields}}` }));
  await answer('transactions', `"hanging":[{${where},"startOffset":7,"producerId":9007199254740993}],
    "transactions":[{"transactionalId":"billing","state":"Ongoing","partitions":{"orders":[2]}}]`);
  await answer('audit', `"audit":{"state":"done","done":1,"total":1,"unread":[],
    "differences":[{${where},"kind":"deleted key is alive","key":"k","replicas":[{"broker":2,"has":"value","offset":0}]}]}`);
  await visit('transactions');
  await see(/9007199254740993.*billingOngoing/);
  await visit('audit');
  await see(/The replicas differ.*Broker 2: value at 0/);
});

test('schemas are compared, and their records decoded', async () => {
  const fields = [{ name: 'payer', type: 'string' }, { name: 'cents', type: 'long' }];
  const register = () => cluster.command('schema register payments-value -', JSON.stringify({ type: 'record', name: 'Payment', fields }));
  await register();
  fields.push({ name: 'currency', type: 'string', default: 'EUR', doc: markup });
  await register();
  await cluster.command(`schema register ${markup} -`, 'syntax = "proto3"; message Refund { int64 cents = 1; }');
  await cluster.command('topic create payments');
  await cluster.command('produce payments --value-schema payments-value', lines(3, (i) => `{"payer":"shop-${i}","cents":${125 * i}}`));
  await cluster.command('produce payments', '\0\0\0\0\x63 has an unknown id\n');
  await visit('topic?name=payments');
  await see('{"payer":"shop-2","cents":250,"currency":"EUR"}');
  await see('not decoded');
  await shot('decoded-records');
  await press('Schemas', 'link');
  await see('2 subjects');
  await shot('schemas');
  await press(markup, 'link');
  await see('message Refund');
  await visit('schema?name=payments-value');
  await see(markup, '.change.good');
  await shot('schema');
  await choose('Version', '1');
  await see('Version 1', '.heading');
  await choose('Compare with', '2');
  await see('currency', '.change.bad');
});

test('schemas are checked and registered, and records are produced with them', async () => {
  /** @type {(added: object) => Promise<void>} */
  const fillSchema = (added) =>
    fill('Schema', JSON.stringify({ type: 'record', name: 'Payment', fields: [{ name: 'cents', type: 'long' }, added] }, null, 2));
  await visit('schema?name=payments-value');
  await see('Version 2', '.heading');
  await press('New version');
  assert.match(await page.getByLabel('Schema', { exact: true }).inputValue(), /\n +"name": "currency"/);
  await fillSchema({ name: 'note', type: 'string' });
  await press('Check');
  await see('Payment.note', 'dialog .notice.bad');
  await shot('schema-check');
  await fillSchema({ name: 'note', type: 'string', default: 'none' });
  await press('Check');
  await see('valid and compatible', 'dialog');
  await press('Register');
  await see('Version 3', '.heading');

  await cluster.command('produce payments', '{"cents":1}\n');
  await visit('topic?name=payments');
  await press('Produce');
  await fill('Value', '{"cents":"n/a"}');
  await press('Send');
  await see('field cents', 'dialog');
  await shot('produce-with-schema');
  await fill('Value', '{"cents":990}');
  await press('Send');
  await see(/"cents":990,"note":"none".*Avro #4/, 'tr');
  await see(/{"cents":1}JSON/, 'tr');
  await shot('record-formats');
  await cluster.command('topic delete payments');
});

test('groups that hold or miss tombstones are shown with the remedy', async () => {
  const quickly = '--config cleanup.policy=compact --config delete.retention.ms=500 --config max.compaction.lag.ms=1000';
  await cluster.command(`topic create prices ${quickly} --config compaction.coordination.groups=search`);
  await cluster.command(`topic create stock ${quickly}`);
  for (const [topic, group] of [['prices', 'search'], ['stock', markup]]) {
    await cluster.command(`produce ${topic} --key-separator =`, 'k=v\n');
    await cluster.command(`consume ${topic} --group ${group} --from-beginning --count 1`);
    await cluster.command(`produce ${topic} --key-separator = --null gone`, 'k=gone\nlast=v\n');
  }
  await visit('compaction');
  await see('Tombstones in prices-0 are kept until group search has read them');
  await see('groups', 'td[data-label="Waits for"]');
  await see(`Group ${markup} has missed tombstones in stock-0`);
  await see(/^2$/, 'td[data-label="Safe from"]');
  await shot('unread-tombstones');
  await press(markup, 'link');
  await see(markup, 'h1');
  await see(`kbroker group reset '${markup}' --topic stock --to-earliest --execute`, 'code');
  await see(`kbroker compaction acknowledge stock --group '${markup}'`, 'code');
  await shot('missed-tombstones');
  await visit('topic?name=prices&tab=compaction');
  await see('held', 'td[data-label=State]');
  await press('Look up key');
  await fill('Key', 'k');
  await press('Look up');
  await press('History', 'link');
  await see('Group search has not read it', '.waits li');
  await page.goBack();
  await cluster.command('group delete-offsets search --topic prices');
  await see('No group has missed a tombstone');
  await visit('topics');
  await cluster.command('topic delete prices stock');
});

test('a mirror shows its progress and what it waits for, and its topics say what they refuse', async (t) => {
  const source = await startCluster('--nodes', '1');
  t.after(source.close);
  await source.command('topic create invoices clicks refunds --partitions 1 --config max.message.bytes=20000');
  await source.command('produce clicks', lines(4000, () => 'x'.repeat(1000)));
  await cluster.command(`mirror create prod ${source.asSource} --config topics=invoices,refunds`);
  await cluster.command('mirror wait prod');
  await cluster.command('mirror pause prod invoices');
  await source.command('produce invoices', lines(7, String));
  await source.command('topic delete refunds');
  await visit('topics');
  await page.reload();
  await see('invoices mirrored', 'td');
  await press('Mirrors', 'link');
  await press('prod', 'link');
  await see(/^invoicespaused17.*kbroker mirror resume prod invoices/, 'tr');
  await see(/^refunds-0.*The source does not have this topic/, 'tr');
  await cluster.command('mirror alter prod --set topics=invoices,refunds,clicks --set bytes.per.second=20000');
  await see(/^clicks-0.*First copy: copying, \d+%/, 'tr');
  await see('source.sasl.jaas.config[hidden]', 'tr');
  await shot('mirror');

  await visit('topic?name=invoices&tab=settings');
  await see('kbroker mirror promote prod invoices', '.notice');
  assert.deepEqual(await page.locator('.heading button').allTextContents(), ['Look up key', 'Find keys', 'Delete…']);
  await see(/^cleanup.policy.+deletethe mirror$/, 'tr:not(:has(button))');
  await see('flush.messages', 'td button');
  const produce = async (api) => (await import(api)).post('topic/produce', 'invoices', {}).catch((error) => error.message);
  assert.match(await page.evaluate(produce, `${base}assets/api.js`), /kbroker mirror promote prod invoices/);
  await press('mirror prod', 'link');
  await see('invoices-0', 'td');

  for (const line of ['mirror pause prod', 'topic delete invoices clicks refunds', 'mirror delete prod']) await cluster.command(line);
  await visit('mirrors');
  await see('There is no mirror');
});

test('a stopped broker is shown as holding tombstones back', async () => {
  await cluster.command('topic create solo --partitions 3 --replication-factor 1');
  await cluster.control('stop', '3');
  await cluster.command('produce customers --key-separator = --null gone', lines(25, (i) => `${i}=gone`));
  await page.emulateMedia({ colorScheme: 'dark' });
  await visit('overview');
  await see('Broker 3 is down');
  await shot('trouble');
  await visit('compaction');
  await see('Broker 3', 'td[data-label=Broker]');
  await see(/^25$/, 'td[data-label=Tombstones]');
  await see(/tombstones.* wait for broker 3, which is down/);
  await shot('compaction');
  await press('customers-0');
  await see('Broker 3 behind', 'dialog');
  await shot('replicas');
  await visit('key?name=customers&partition=0&offset=40');
  await see(/^replica Broker 3 has not/, '.waits li');
  await shot('tombstone-waits');
});

test('problems are listed by topic, and what is known stays known', async () => {
  await visit('overview');
  await see('__consumer_offsets internal', 'section');
  const topics = await page.locator('section', { hasText: 'Affected topics' }).locator('td:first-child').allTextContents();
  assert.deepEqual(topics, ['solo', '_schemas', 'customers', 'orders', '__consumer_offsets internal']);
  await see(/^Size≥ [\d.]+ KiB/, '.tiles > div');
  await see(/needs a new replica first: kbroker reassign start solo:\d=BROKER/);
  await see(/^kbroker reassign start solo:\d=BROKER$/, '.notice code');
  await see(/^kbroker leader elect --unclean solo$/, '.notice code');
  await visit('brokers');
  await see('Broker 3down', 'tr');
  await see('Node 3follower, silent', 'tr');
});

test('every page fits a phone', async () => {
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize({ width: 360, height: 900 });
  for (const path of [
    'overview', 'brokers', 'topic?name=orders', 'topics', 'topic?name=orders&tab=partitions', 'groups', 'clients', 'transactions', 'compaction', 'audit',
    'acls', 'users', 'quotas', 'broker?name=1', 'topic?name=orders&tab=charts', 'schema?name=payments-value', 'schemas', 'tier',
  ]) {
    await visit(path);
    await see(path.split('?')[0].replace('overview', 'health').replace('schema', 'subject'), 'main[aria-busy=false] footer');
    await shot(`phone-${path.replace(/\W/g, '-')}`);
    assert.deepEqual(await page.locator('html').evaluate((e) => [innerWidth, e.scrollWidth - e.clientWidth]), [360, 0], path);
  }
});

test('a user sees only what the ACLs allow', async () => {
  await cluster.command('user set reader', 'secret\n');
  await cluster.command('acl add --allow-principal User:reader --operation read --topic orders');
  await visit('topics');
  await press('Log out');
  await logIn('reader', 'secret');
  await see('1 topic with 3 partitions');
  await press('orders', 'link');
  await see('one more');
  assert.deepEqual(await page.locator('.heading button').allTextContents(), ['Look up key', 'Find keys']);
  await visit('topic?name=customers');
  await see('Your permissions do not allow this');
  await visit('schemas');
  await see('0 subjects');
  for (const path of ['acls', 'users', 'quotas']) {
    await visit(path);
    await see(/needs the permission DESCRIBE\w* on the cluster.*User:reader/, 'main[aria-busy=false]');
    assert.equal(await page.locator('.heading button').count(), 0);
  }
});

test('erasing is offered to a user who may not see the configs', async () => {
  await cluster.command('acl add --allow-principal User:reader --operation read --operation write --operation alter --topic customers');
  await visit('topic?name=customers');
  await see('Erase keys…', 'button');
});

test('a read-only console tells how to allow changes', async () => {
  await page.route(`${base}api/session`, async (r) => r.fulfill({ json: { ...await (await r.fetch()).json(), access: 'read' } }));
  await visit('topics');
  await page.reload();
  await press('Allow changes…');
  await see('kbroker cluster start --set http.console.access=write', 'dialog');
});

const everyPage = [
  'overview', 'brokers', 'broker?name=1', 'topics', 'topic?name=orders', 'topic?name=pair&tab=partitions', 'topic?name=orders&tab=groups',
  'topic?name=customers&tab=compaction', 'key?name=customers&partition=0&offset=40', 'groups', 'group?name=late', 'clients', 'schemas',
  'schema?name=payments-value', 'transactions', 'compaction', 'tier', 'mirrors', 'audit', 'acls', 'users', 'quotas',
];

test('every page says that its node is frozen', async (t) => {
  await cluster.command('group reset late --topic orders --to-earliest --execute');
  await cluster.command('topic create pair --replication-factor 2');
  await page.unroute(`${base}api/session`);
  await page.unroute(`${base}api/transactions`);
  await page.unroute(`${base}api/audit`);
  await page.setViewportSize({ width: 1200, height: 760 });
  await visit('overview');
  await page.reload();
  await press('Log out');
  await logIn('admin', cluster.password);
  await see('2 of 3');
  cluster.signal(1, 'SIGSTOP');
  t.after(() => cluster.signal(1, 'SIGCONT'));
  await see('The node does not answer. This is the state of');
  await shot('frozen');
  for (const path of everyPage) {
    await visit(path);
    await see('The node does not answer', 'main[aria-busy=false]');
    await see('Stale', 'header');
    assert.deepEqual(await page.locator('.empty').filter({ hasNotText: /^(Unknown$|No data)/ }).allTextContents(), [], path);
  }
  cluster.signal(1, 'SIGCONT');
  await see('Live', 'header');
});

test('no page takes what it cannot ask for as fine when the quorum is lost', async () => {
  const expected = {
    overview: /needs attention.*partitions in an unknown state/,
    'topic?name=pair&tab=partitions': /pairunknown.*2 does not answer/,
    topics: /unknownsolo/,
    transactions: /Hanging.*Unknown.*Transactional ids.*Unknown/,
    compaction: /It is not known whether tombstones wait/,
    tier: /Not uploaded(unknown|≥)/,
  };
  // These pages wait until the node gives up, so they do that side by side. The node serves eight requests at once.
  const slowPages = ['overview', 'brokers', 'groups', 'group?name=late', 'schemas', 'schema?name=payments-value'];
  const inspect = async (tab, path) => {
    await tab.goto(`${base}#/${path}`);
    const alert = slowPages.includes(path) ? '' : ', main:has([role=alert] .notice)';
    const source = path.split('?')[0].replace('overview', 'health').replace('schema', 'subject');
    const main = tab.locator(`main[aria-busy=false]${alert}`).filter({ has: tab.locator('footer', { hasText: source }) });
    const text = await main.filter({ hasText: expected[path] ?? '' }).textContent();
    assert.equal(await tab.locator('.badge', { hasText: /^in sync$/ }).count(), 0, path);
    assert.doesNotMatch(text, /is healthy|\b0 offline|No (groups?|hanging|transactional|replica|broker or)|0 (groups|subjects)/, path);
  };
  await visit('topics');
  await see(/^pair.*in sync$/, 'tr');
  cluster.signal(2, 'SIGKILL');
  const storageState = await page.context().storageState();
  await page.close(); // Its requests would compete with those of the tabs.
  const inOwnTab = async (...paths) => {
    const tab = await browser.newPage({ storageState });
    tab.setDefaultTimeout(patienceMs);
    tab.on('pageerror', (error) => problems.push(error.stack));
    await tab.route(/api\/.*history/, (route) => route.fulfill({ json: { at: 1 } })); // The charts would take two more of those eight.
    for (const path of paths) await inspect(tab, path);
    await tab.close();
  };
  const others = [0, 1, 2].map((tab) => everyPage.filter((p) => !slowPages.includes(p)).filter((_, i) => i % 3 === tab));
  await Promise.all([...slowPages.map((path) => inOwnTab(path)), ...others.map((paths) => inOwnTab(...paths))]);
});
