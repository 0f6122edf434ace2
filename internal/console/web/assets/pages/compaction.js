import { url } from '../api.js';
import { openDialog } from '../dialog.js';
import { h } from '../dom.js';
import { ago, bytes, count, exact, known, muted, plural, sentence, sum, tally } from '../format.js';
import { noneOf } from '../permissions.js';
import { number, plainTable, table, text, wide } from '../table.js';
import { badge, button, heading, link, meter, notice, section, tile, tiles, toggle } from '../widgets.js';
import { erasureSection } from './erasuretime.js';
import { unreadSection } from './tombstones.js';

export const sources = () => ({ compaction: url('compaction') });

const nameOf = (p) => `${p.topic}-${p.partition}`;
const heldSince = (p) => [p.heldSince, p.heldForGroupsSince].filter(Boolean).sort()[0];
const waitsForReplicas = (p) => Boolean(p.heldSince) || p.waits?.length > 0;
const isHeld = (p) => Boolean(heldSince(p)) || waitsForReplicas(p);
const waitsFor = (p) => [...p.waitsFor.map((id) => `broker ${id}`), p.heldForGroupsSince && (p.obstacle ? 'an answer' : 'groups')].filter(Boolean).join(', ');
// A partition has no counts before its first pass.
const total = (partitions, field) => sum(partitions?.filter((p) => known(p[field])), field);
const afterPass = (format) => (n) => (known(n) ? format(n) : muted('–'));

export function view({ compaction }, params) {
  const all = compaction?.partitions;
  const held = all?.filter(waitsForReplicas);
  return [
    heading('Compaction', 'A tombstone or transaction marker is removed only after every replica has compacted past it.'),
    tiles(
      tile('Held back', tally(all?.filter(isHeld).length), all?.length > 0 && ['of ', tally(all.length, (n) => plural(n, 'partition'))]),
      tile('Tombstones', tally(total(all, 'tombstones')), 'in compacted data'),
      tile('Markers', tally(total(all, 'markers')), 'in compacted data'),
      tile('Their size', tally(total(all, 'heldBytes'), bytes), 'before replication')),
    section('Replicas that hold removal back',
      h('div', compaction && notice('plain', compaction.delays.map((delay) => h('div', delay)))),
      h('div', held?.length > 0 && notice('warn', 'Waiting keeps deleted keys from coming back, and costs at most the space below. ',
        'It ends when the broker has caught up and compacted, or when its replicas move away with ', h('code', 'kbroker broker drain'), '.')),
      held?.length !== 0 && table('brokers', blockerColumns(compaction?.at), held && blockers(held), { sort: 'Since' })),
    unreadSection(compaction?.unreadTombstones, compaction?.at),
    section('Compacted partitions',
      partitionTable(compaction, (p) => params.internal || isHeld(p) || p.error || !p.topic.startsWith('__'), toggle('Internal topics', 'internal'))),
    erasureSection(compaction),
  ];
}

/** Shows the part of an answer that concerns one topic. */
export function compactionTab(answer, topic) {
  const include = (entry) => entry.topic === topic;
  return [partitionTable(answer, include), unreadSection(answer?.unreadTombstones, answer?.at, include), erasureSection(answer, include)];
}

/** Groups held partitions by the brokers that they wait for. */
function blockers(held) {
  const brokersOf = (p) => p.waits?.map((w) => w.broker) ?? p.waitsFor;
  return [...new Set(held.flatMap(brokersOf))].map((id) => ({ id, held: held.filter((p) => brokersOf(p).includes(id)) }));
}

const blockerColumns = (now) => [
  text('Broker', (b) => `Broker ${b.id}`, (label) => link('brokers', {}, label)),
  text('Since', (b) => b.held.map((p) => p.heldSince).sort()[0], (time) => ago(time, now)),
  number('Partitions', (b) => b.held.length),
  number('Tombstones', (b) => total(b.held, 'tombstones')),
  number('Markers', (b) => total(b.held, 'markers')),
  number('Cost per replica', (b) => total(b.held, 'heldBytes'), bytes),
];

/** Shows those partitions of an answer that include selects. */
function partitionTable(answer, include, tools) {
  return table('partitions', [
    wide(text('Partition', nameOf, (name, p) => button(name, () => showPartition(p, answer.at), { class: 'link' }))),
    text('Waits for', waitsFor, (ids, p) => (ids ? badge(isHeld(p) ? 'warn' : 'plain', ids) : muted('–'))),
    text('Held since', heldSince, (time) => ago(time, answer.at)),
    text('Oldest tombstone stays', 'stays', (why, p) => (why ? [why, p.staysUntil && [', ends ', ago(p.staysUntil, answer.at)]] : muted('–'))),
    text('Last pass', 'lastPass', (time, p) => (p.error ? badge('bad', 'failed') : ago(time, answer.at))),
    number('Safe from', 'safeFrom', afterPass(exact)),
    number('Tombstones', 'tombstones', afterPass(count)),
    number('Markers', 'markers', afterPass(count)),
    number('Their size', 'heldBytes', afterPass(bytes)),
  ], answer?.partitions.filter(include), { sort: '-Held since', tools, empty: noneOf('compacted partitions') });
}

function showPartition(p, now) {
  const furthest = Math.max(1, ...p.replicas.map((r) => r.cleanUpTo));
  const progress = (offset) => (known(offset) ? [exact(offset), ' ', meter(offset, furthest, 'Progress')] : muted('no report'));
  openDialog(`Compaction of ${nameOf(p)}`, h('div.stack',
    p.error && notice('bad', sentence(p.error)),
    p.obstacle && notice('warn', sentence(`The removal of tombstones waits for an answer: ${p.obstacle}`)),
    plainTable([
      text('Replica', 'broker', (id) => [`Broker ${id} `, id === p.leader && badge('plain', 'leader'), p.waitsFor.includes(id) && badge('warn', 'behind')]),
      number('Compacted up to', 'cleanUpTo', progress),
      number('Free of transactions up to', 'transactionFreeUpTo', progress),
    ], p.replicas),
    h('p', `The replicas allow the removal of tombstones below offset ${p.tombstonesBelow}, and of markers below ${p.markersBelow}.`),
    known(p.safeFrom) && h('p', `A reader that resumes at offset ${p.safeFrom} or later misses no tombstone.`),
    h('p', `The leader can compact up to offset ${p.cleanableUpTo} (${p.reason}).`),
    p.stays && h('p', `The oldest tombstone stays ${p.stays}.`),
    h('p', 'Next pass: ', p.nextPass && [ago(p.nextPass, now), ', '], p.nextReason, '.')));
}
