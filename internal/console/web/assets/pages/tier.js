import { url } from '../api.js';
import { openDialog } from '../dialog.js';
import { h } from '../dom.js';
import { ago, bytes, count, exact, known, muted, plural, sentence, sum, tally } from '../format.js';
import { noneOf } from '../permissions.js';
import { number, plainTable, table, text, wide } from '../table.js';
import { badge, button, heading, notice, section, tile, tiles } from '../widgets.js';

export const sources = () => ({ tier: url('tier') });

const nameOf = (p) => `${p.topic}-${p.partition}`;

// The first state that applies is shown, and the table begins with the worst.
const states = [
  ['bad', 'damaged', (p) => p.damagedObjects > 0],
  ['bad', 'failing', (p) => p.failing],
  ['warn', 'replica failing', (p) => p.replicas.some((r) => r.failing)],
  ['good', 'working', () => true],
];

export function view({ tier }) {
  const all = tier?.partitions;
  const locations = [...new Set(tier?.stores.map((s) => s.location).filter(Boolean))];
  const objects = sum(all, 'objects');
  const total = (field) => tally(sum(all, field), bytes);
  return [
    heading('Tiered storage', tier && (locations.join(', ') || 'No broker has a store.')),
    h('div', locations.length > 0 && storeNotices(tier.stores)),
    tiles(
      tile('In the tier', total('tieredBytes'), objects > 0 && ['in ', tally(objects, (n) => plural(n, 'object'))]),
      tile('On disk', total('localBytes'), 'before replication'),
      tile('Not uploaded', total('pendingBytes'), 'only on the disks'),
      tile('To be deleted', total('deletingBytes'), 'expired or replaced')),
    section('Tiered partitions', tierTable(tier, () => true)),
    tier?.deletions.length > 0 && section('Former tiers', table('deletions', [
      text('Topic', 'topic'),
      wide(text('Prefix', 'prefix', (prefix) => h('code', prefix))),
      text('Deletion', 'keptUntil', (time) => (time ? ago(time, tier.at) : 'under way')),
    ], tier.deletions)),
  ];
}

/** Returns one notice for the brokers that have the same trouble. */
function storeNotices(stores) {
  const causeOf = (s) => (s.location ? s.error : 'remote.log.storage.url is not set');
  return [...new Set(stores.map(causeOf).filter(Boolean))].map((cause) => {
    const ids = stores.filter((s) => causeOf(s) === cause).map((s) => s.broker);
    return notice('bad', `${ids.length > 1 ? 'Brokers' : 'Broker'} ${ids.join(', ')} cannot use the bucket. `, sentence(cause));
  });
}

/** Shows those partitions of an answer that include selects. */
export function tierTable(answer, include) {
  return table('partitions', [
    wide(text('Partition', nameOf, (name, p) => button(name, () => showPartition(p), { class: 'link' }))),
    text('State', (p) => states.findIndex(([, , applies]) => applies(p)), (i) => badge(...states[i])),
    text('Uploaded up to', 'uploadedUpTo', (time) => ago(time, answer.at)),
    number('Objects', 'objects', count),
    number('In the tier', 'tieredBytes', bytes),
    number('On disk', 'localBytes', bytes),
    number('Not uploaded', 'pendingBytes', bytes),
  ], answer?.partitions.filter(include), { sort: 'State', empty: noneOf('tiered topics', 'No topic has remote.storage.enable=true.') });
}

function showPartition(p) {
  const held = p.tierEndOffset > p.startOffset ? `the offsets ${p.startOffset} to ${p.tierEndOffset - 1}` : 'no records';
  openDialog(`Tier of ${nameOf(p)}`, h('div.stack',
    p.damagedObjects > 0 && notice('bad', `${plural(p.damagedObjects, 'object')} cannot be read. `, h('code', 'kbroker tier check --verify'), ' lists them.'),
    known(p.tierEndOffset) && h('p', `The tier holds ${held}, in `, h('code', `${p.prefix}${p.partition}/`), '.'),
    p.failing ? notice('bad', sentence(p.upload)) : h('p', sentence(p.upload)),
    plainTable([
      text('Replica', 'broker', (id) => [`Broker ${id} `, id === p.leader && badge('plain', 'leader')]),
      number('Local start', 'localStartOffset', exact),
      number('On disk', 'localBytes', bytes),
      wide(text('Oldest segment', 'keptBecause', (why, r) => (r.failing ? [badge('warn', 'error'), ' ', sentence(why)] : muted(sentence(why))))),
    ], p.replicas)));
}
