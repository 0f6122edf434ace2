import { mayRead, mayWrite, url } from '../api.js';
import { charts } from '../chart.js';
import { deleteButton, readOnlyButton } from '../dialog.js';
import { h } from '../dom.js';
import { bytes, count, exact, known, muted, plural, rate, recordsOf, sizeOf, sum } from '../format.js';
import { needs, noneOf } from '../permissions.js';
import { href } from '../route.js';
import { settingDescription, settingValue } from '../settings.js';
import { number, table, text, wide } from '../table.js';
import { badge, button, heading, link, rateTiles, tabs, tile, tiles } from '../widgets.js';
import { compactionTab } from './compaction.js';
import { compactNow } from './compact.js';
import { emptyTopic } from './empty.js';
import { findKeys } from './find.js';
import { columns as groupColumns, readersOf } from './groups.js';
import { lookUpKey } from './key.js';
import { mirroredNotice } from './mirror.js';
import { recordsAddress, recordsTab } from './records.js';
import { tierTable } from './tier.js';
import { addPartitions, editSetting, produce } from './topic-forms.js';
import { recordsColumn, stateBadge } from './topics.js';

const tabOf = (params) => params.tab ?? (mayRead() ? 'records' : 'partitions');

export const sources = (params) => ({
  topic: url('topic', { name: params.name }),
  records: tabOf(params) === 'records' && recordsAddress(params),
  groups: params.tab === 'groups' && url('groups'),
  compaction: params.tab === 'compaction' && url('compaction'),
  history: params.tab === 'charts' && url('topic/history', { name: params.name }),
  tier: params.tab === 'tier' && url('tier'),
});

export const intervals = { history: 10_000 };

// Records stand still while the user reads them.
export const isLive = (source, params) => source !== 'records' || Boolean(params.follow);

const policyOf = (settings) => settings?.find((s) => s.key === 'cleanup.policy')?.value;

/**
 * Erasing needs no DESCRIBE_CONFIGS, so a user who cannot see the policy is offered it too. The preview then says if the topic is not compacted.
 * @type {(answer: {topic: object, settings?: object[], rights: string[]}) => boolean}
 */
export const mayEraseFrom = ({ topic, settings, rights }) => mayWrite() && !topic.internal && !topic.mirror &&
  (policyOf(settings)?.includes('compact') ?? true) && ['READ', 'WRITE', 'ALTER'].every((operation) => rights.includes(operation));

/**
 * Returns the topic if the user may ask to erase its records. The dialog explains it if the cluster has that turned off.
 * @type {(answer: {topic: object, settings?: object[], rights: string[]}) => object | false}
 */
export const erasableTopic = ({ topic, settings, rights }) => mayWrite() && !topic.internal && !policyOf(settings)?.includes('compact') &&
  ['READ', 'DELETE', 'ALTER'].every((operation) => rights.includes(operation)) && topic;

export function view(data, params) {
  const { name } = params;
  if (!data.topic) return heading(name);
  const { topic, partitions, settings, rights, history } = data.topic;
  const may = (operation) => mayWrite() && !topic.internal && rights.includes(operation);
  const mayChange = (operation) => may(operation) && !topic.mirror;
  const policy = policyOf(settings);
  const isProtected = settings?.some((s) => s.key === 'deletion.protection.enable' && s.value === 'true');
  const mayErase = mayEraseFrom(data.topic);
  const tiers = partitions.map((p) => p.tier).filter(Boolean);
  const offeredTabs = [
    ['Records', () => recordsTab(data.records?.page, topic, params, { mayErase, erasable: erasableTopic(data.topic), compacted: policy?.includes('compact') }),
      mayRead() && rights.includes('READ')],
    ['Partitions', () => table('partitions', partitionColumns(name), partitions), true],
    ['Tier', () => tierTable(data.tier, (p) => p.topic === name), tiers.length > 0],
    ['Charts', () => charts(data.history?.chart, ...chartsOfTopic), true],
    ['Groups', () => readers(name, data.groups?.groups), true],
    ['Settings', () => table('settings', settingColumns(name, may('ALTER_CONFIGS')), settings, { sort: '-Source' }), settings],
    ['Compaction', () => compactionTab(data.compaction, name), policy?.includes('compact')],
  ].filter(([, , offered]) => offered);
  const [chosen, content] = offeredTabs.find(([label]) => label.toLowerCase() === tabOf(params)) ?? offeredTabs[0];
  return h('div.page.topic',
    heading(name, [stateBadge(topic), isProtected && [' ', badge('plain', 'protected')], policy && ` cleanup.policy=${policy}`],
      !mayWrite() && !topic.internal && readOnlyButton('Allow changes…'),
      mayRead() && rights.includes('READ') && [
        button('Look up key', () => lookUpKey(topic)),
        !topic.internal && button('Find keys', () => findKeys({ topic: name }))],
      mayChange('WRITE') && button('Produce', () => produce(topic), { class: 'primary' }),
      mayChange('ALTER') && button('Add partitions', () => addPartitions(topic)),
      policy?.includes('compact') && may('ALTER') && button('Compact now', () => compactNow(topic)),
      mayErase && button('Erase keys…', () => findKeys({ topic: name, erase: true }), { class: 'danger' }),
      mayChange('DELETE') && !isProtected && button('Empty…', () => emptyTopic(topic, policy, params.partition), { class: 'danger' }),
      may('DELETE') && !isProtected && deleteButton('topic', name, `All records of the topic are deleted on all brokers.${topic.mirror ? copiedAnew : ''}`)),
    h('div', topic.mirror && mirroredNotice(topic)),
    tiles(
      tile('Partitions', count(topic.partitions), `${plural(topic.replicationFactor, 'replica')} each`),
      tile('Records', recordsOf(topic), 'committed, with tombstones'),
      tile(tiers.length > 0 ? 'On disk' : 'Size', sizeOf([topic]), 'before replication'),
      tiers.length > 0 && tile('In the tier', bytes(sum(tiers, 'tieredBytes')), 'one shared copy'),
      rateTiles(history)),
    tabs('Topic', offeredTabs.map(([label]) => [label, href('topic', { name, tab: label.toLowerCase() }), label === chosen])),
    content(),
    isProtected && may('DELETE') && h('p.muted.footnote', 'To empty or delete the topic, first set deletion.protection.enable to false.'),
    !rights.includes('DESCRIBE_CONFIGS') && h('p.muted.footnote', `To see the settings, ${needs('DESCRIBE_CONFIGS', 'this topic')}.`),
    mayWrite() && !topic.internal && !rights.includes('WRITE') && h('p.muted.footnote', `To produce, ${needs('WRITE', 'this topic')}.`));
}

const copiedAnew = ' Unless its mirror is paused or excludes it, the topic is then copied anew, and its readers must start over.';

const chartsOfTopic = [
  ['Records per second', ['Produced', 'produced'], ['Consumed by all groups', 'consumed']],
  ['Lag', ['Slowest group', 'maxLag']],
];

const silentBadge = (id) => badge('warn', `${id} does not answer`);

function replicaBadge(p, id) {
  if (p.silent?.includes(id)) return silentBadge(id);
  return p.inSync.includes(id) ? badge('plain', id) : badge('warn', `${id} out of sync`);
}

const partitionColumns = (name) => [
  text('Partition', (p) => `Partition ${p.partition}`, (label, { partition }) => link('topic', { name, partition }, label)),
  text('Leader', 'leader', (id, p) => (known(id) ? (p.silent?.includes(id) && silentBadge(id)) || id : badge('bad', 'none'))),
  text('Replicas', (p) => p.inSync.length, (_, p) => p.replicas.map((id) => [replicaBadge(p, id), ' '])),
  number('Start', 'startOffset', exact),
  number('End', 'endOffset', exact),
  recordsColumn,
  number('Records / s', 'rate', rate),
  number('Size', 'bytes', bytes),
];

function readers(name, groups) {
  return table('groups', groupColumns, readersOf(name, groups), { sort: '-Lag', empty: noneOf('groups of this topic', 'No group reads this topic.') });
}

const sourceNames = { DYNAMIC_TOPIC_CONFIG: 'this topic', DEFAULT_CONFIG: 'default' };
const sourceOf = (s) => (s.mirrored ? 'the mirror' : sourceNames[s.source] ?? 'the broker');

const settingColumns = (name, editable) => [
  wide(text('Setting', 'key', (key, s) =>
    [editable && !s.mirrored ? button(key, () => editSetting(name, s), { class: 'link' }) : key, settingDescription(s)])),
  wide(text('Value', 'value', (value, s) => settingValue(s.key, value))),
  text('Source', sourceOf, (source) => (source === 'default' ? muted(source) : badge('plain', source))),
];
