import { session, url } from '../api.js';
import { charts } from '../chart.js';
import { h } from '../dom.js';
import { atLeast, count, inTier, known, muted, plural, sizeOf, sum, withCommands } from '../format.js';
import { needs, noneOf } from '../permissions.js';
import { plainTable, sorted, table, text, wide } from '../table.js';
import { badge, heading, link, notice, rateTiles, section, tile, tiles } from '../widgets.js';
import { columns as groupColumns } from './groups.js';
import { columns as topicColumns } from './topics.js';

const topRows = 6;
const troubledTopics = { 'topics.sort': '-State', internal: 1 };

export const sources = () => ({ health: url('health'), topics: url('topics'), groups: url('groups'), history: url('history') });
export const intervals = { history: 10_000 };

export function view(data) {
  const health = data.health?.health;
  const topics = data.topics?.topics.filter((t) => !t.internal);
  const up = health?.brokers.filter((b) => b.state === 'up').length;
  return [
    heading('Overview', health ? `Cluster ${health.clusterId}` : 'Cluster'),
    h('div', health && verdict(health)),
    h('div', health && affectedTopics(data.health.byTopic)),
    tiles(
      tile('Brokers up', health ? link('brokers', {}, `${up} of ${health.brokers.length}`) : count(),
        known(health?.controller) && `controller is node ${health.controller}`),
      tile('Topics', link('topics', {}, count(topics?.length)), topics && plural(sum(topics, 'partitions'), 'partition')),
      tile('Size', sizeOf(topics), inTier(topics) ? `on disk, and ${inTier(topics)}` : 'before replication'),
      rateTiles(data.topics?.history)),
    charts(data.history?.chart,
      ['Records per second', ['Produced', 'produced'], ['Consumed', 'consumed']],
      ['Lag', ['All groups', 'lag']]),
    h('div.columns',
      section('Busiest topics', top(topicColumns, ['Topic', 'Records / s', 'Size'], topics?.toSorted((a, b) => b.knownBytes - a.knownBytes), '-Records / s',
        noneOf('topics', ['No topics yet. Try ', h('code', 'kbroker topic create orders')]))),
      section('Groups with the most lag', top(groupColumns, ['Group', 'State', 'Lag'], data.groups?.groups, '-Lag', noneOf('groups', 'No groups yet.')))),
  ];
}

function top(columns, labels, rows, sort, empty) {
  return plainTable(columns.filter((c) => labels.includes(c.label)), rows && sorted(rows, columns, sort).slice(0, topRows), empty);
}

/** @type {(healthy: boolean, unchecked: boolean) => string[]} */
function toneAndTitle(healthy, unchecked) {
  if (!healthy) return ['bad', 'The cluster needs attention'];
  if (unchecked) return ['plain', 'You may not check the cluster’s health'];
  return ['good', session.restricted ? 'No problem in what you may see' : 'The cluster is healthy'];
}

function verdict(health) {
  const findings = health.findings.filter((f) => f.code !== 'check-not-permitted');
  const unchecked = findings.length < health.findings.length;
  const [tone, title] = toneAndTitle(health.healthy, unchecked);
  // A topic's minimum is among its settings, which the user may not be allowed to read.
  const knowsMinISR = !session.restricted || !health.underReplicated.length || health.underMinIsr.length > 0;
  const unknown = health.unknown.length;
  const figure = (names, label) => (names.length
    ? link('topics', troubledTopics, (unknown ? atLeast : count)(names.length), ` ${label}`) : !unknown && h('span', `0 ${label}`));
  return notice(tone,
    h('div.row.verdict', h('strong', title), (!session.restricted || health.partitions > 0) && [
      figure(health.offline, 'offline'), knowsMinISR && figure(health.underMinIsr, 'below min ISR'), figure(health.underReplicated, 'under-replicated'),
      unknown > 0 && link('topics', troubledTopics, `${plural(unknown, 'partition')} in an unknown state`)]),
    unchecked && h('p', `To check brokers, disks and the quorum, ${needs('DESCRIBE', 'the cluster')}.`),
    findings.map((f) => h('p', badge(f.severity === 'error' ? 'bad' : 'warn', f.check), ' ', withCommands(f.message))));
}

const maxListedPartitions = 6;

function partitionsColumn(label, kind, tone) {
  const describe = (list) =>
    (list.length > maxListedPartitions ? plural(list.length, 'partition') : `partition${list.length > 1 ? 's' : ''} ${list.join(', ')}`);
  const show = (n, row) => n > 0 && badge(tone, describe(row[kind]));
  return text(label, (row) => row[kind]?.length ?? 0, show);
}

const affectedColumns = [
  wide(text('Topic', 'topic', (name, row) => [link('topic', { name, tab: 'partitions' }, name), row.internal && muted(' internal')])),
  partitionsColumn('Offline', 'offline', 'bad'),
  partitionsColumn('Below min ISR', 'underMinIsr', 'bad'),
  partitionsColumn('Under-replicated', 'underReplicated', 'warn'),
];

/** Gives each topic one row. The gravest problems come first, and the cluster's own topics last. */
function affectedTopics(byTopic) {
  const rows = new Map();
  for (const kind of ['offline', 'underMinIsr', 'underReplicated']) {
    for (const { topic, internal, partitions } of byTopic[kind] ?? []) rows.set(topic, { ...rows.get(topic), topic, internal, [kind]: partitions });
  }
  const ordered = [...rows.values()].sort((a, b) => a.internal - b.internal);
  return rows.size > 0 && section('Affected topics', table('affected topics', affectedColumns, ordered, { pageRows: topRows }));
}
