// One mirror. With the parameter topic, it shows only that topic, and all its partitions.
import { url } from '../api.js';
import { h } from '../dom.js';
import { bytes, count, duration, exact, known, muted, plural, sentence, sum } from '../format.js';
import { number, plainTable, table, text, wide } from '../table.js';
import { badge, heading, link, meter, notice, partitionLink, section, tile, tiles } from '../widgets.js';
import { mirrorBadge } from './mirrors.js';

export const sources = ({ name, topic }) => ({ mirror: url('mirror', { name, topic }) });

export const intervals = { mirror: 5000 };

const seconds = (n) => duration(1000 * n);
const isMirrored = (t) => t.state !== 'promoted';

export function view(data, { name, topic }) {
  if (!data.mirror) return heading(name);
  const { mirror } = data.mirror;
  const { sync, topics } = mirror;
  const partitions = topics.filter(isMirrored).flatMap((t) => t.partitions.map((p) => ({ ...p, topic: t.name })))
    .filter((p) => topic || p.waiting || p.progress || p.incomplete);
  const skipped = Object.entries(sync.skipped ?? {});
  return [
    heading(name, [mirrorBadge(mirror), ` Mirror of cluster ${mirror.sourceClusterId}`], topic && link('mirror', { name }, 'Show all topics')),
    h('div',
      sync.error && notice('bad', sentence(sync.error)),
      mirror.hiddenTopics > 0 && notice('warn', `Your permissions hide ${plural(mirror.hiddenTopics, 'topic')}, which the lag leaves out.`)),
    summary(mirror),
    section('Topics', table('topics', topicColumns(name), topics, { sort: 'State' })),
    h('div', partitions.length > 0 && section(topic ? 'Partitions' : 'Partitions that wait or catch up', table('partitions', partitionColumns, partitions))),
    h('div', skipped.length > 0 && section('Skipped topics', table('skipped topics', pairColumns('Topic', 'Reason', sentence), skipped))),
    section('Properties',
      plainTable(pairColumns('Property', 'Value', (value) => h('code', value)), Object.entries(mirror.properties)),
      sync.link?.bytesPerSecond > 0 && h('p.muted', `At a round trip of ${sync.link.roundTripMs.toFixed(1)} ms, the source’s `,
        `socket.send.buffer.bytes ${sync.link.assumed ? 'probably ' : ''}limits each partition to about ${bytes(sync.link.bytesPerSecond)} per second.`),
      sync.notes?.map((note) => h('p.muted', sentence(note)))),
  ];
}

function summary({ topics, sync, following, stopped, promoted }) {
  const mirrored = topics.filter(isMirrored);
  const ages = mirrored.filter((t) => t.state === 'following').map((t) => t.lagSeconds);
  const oldest = ages.length > 0 && ages.every(known) ? ages.reduce((a, b) => Math.max(a, b)) : -1;
  return tiles(
    tile('Following', plural(following, 'topic'), `${count(stopped)} stopped, ${count(promoted)} promoted`),
    tile('Lag', count(sum(mirrored, 'lagRecords')), 'offsets that the source is ahead'),
    tile('Behind', seconds(oldest), 'the slowest following topic'),
    tile('Group offsets', plural(sync.groups, 'group'), known(sync.offsetsAgeSeconds) ? `as of ${seconds(sync.offsetsAgeSeconds)} ago` : 'not copied yet'));
}

const stoppedAs = (reason) => (t) => t.state === 'stopped' && t.reason === reason;

// The first state that applies is shown, and the table begins with the worst.
const states = [
  ['bad', 'diverged', stoppedAs('diverged')],
  ['bad', 'unsupported', stoppedAs('unsupported')],
  ['bad', 'resuming', stoppedAs('resuming')],
  ['warn', 'paused', stoppedAs('paused')],
  ['warn', 'waiting', (t) => isMirrored(t) && t.partitions.some((p) => p.waiting)],
  ['good', 'following', isMirrored],
  ['plain', 'promoted', () => true],
];

const topicColumns = (name) => [
  wide(text('Topic', 'name', (topic) => link('mirror', { name, topic }, topic))),
  text('State', (t) => states.findIndex(([, , applies]) => applies(t)), (i) => badge(...states[i])),
  number('Partitions', (t) => t.partitions.length),
  number('Lag', 'lagRecords', (n, t) => isMirrored(t) && count(n)),
  number('Behind', 'lagSeconds', (n, t) => isMirrored(t) && seconds(n)),
  wide(text('Note', 'detail', (detail, t) => t.state === 'stopped' && [detail && `${sentence(detail)} `, remedy(name, t)])),
];

function remedy(mirror, t) {
  if (t.detail?.includes('kbroker audit')) return []; // The source is at fault, and the detail has the remedy.
  if (t.reason !== 'diverged') return ['To go on, run ', h('code', `kbroker mirror resume ${mirror} ${t.name}`), '.'];
  return ['The source may no longer have these records. Keep them with ', h('code', `kbroker mirror failover ${mirror} ${t.name}`),
    ', or delete the topic to copy it anew.'];
}

const partitionColumns = [
  wide(text('Partition', (p) => `${p.topic}-${p.partition}`, (_, p) => partitionLink(p))),
  number('End', 'end', exact),
  number('Source’s end', 'sourceEnd', exact),
  number('Lag', 'lagRecords'),
  number('Behind', 'lagSeconds', seconds),
  wide(text('Activity', (p) => p.waiting?.detail ?? p.progress?.phase, (_, p) => [
    p.waiting && h('div', badge('warn', p.waiting.seconds > 0 ? `waiting for ${seconds(p.waiting.seconds)}` : 'waiting'), ' ', sentence(p.waiting.detail)),
    p.progress && progressOf(p.progress),
    p.incomplete && h('div', muted('Keys may still have older values or none.')),
  ])),
];

const phases = { scouting: 'looking for tombstones', comparing: 'comparing keys', copying: 'copying' };

function progressOf({ firstCopy, phase, percent, secondsLeft }) {
  const label = `${firstCopy ? 'First copy' : 'Catching up'}: ${phases[phase]}`;
  return h('div', meter(percent, 100, label), ` ${label}, ${percent}%`, known(secondsLeft) && `, about ${seconds(secondsLeft)} left`);
}

const pairColumns = (keyLabel, valueLabel, show) => [wide(text(keyLabel, ([key]) => key)), wide(text(valueLabel, ([, value]) => value, show))];

/** Tells on the page of a mirrored topic why some actions are missing. */
export const mirroredNotice = ({ topic, mirror }) => notice('plain',
  'This topic is a copy that ', link('mirror', { name: mirror, topic }, `mirror ${mirror}`), ' keeps. ',
  'Produce, erase keys, add partitions and change the copied settings in the source cluster, or switch to this one with ',
  h('code', `kbroker mirror promote ${mirror} ${topic}`), '.');
