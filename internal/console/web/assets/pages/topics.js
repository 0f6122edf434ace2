import { mayRead, mayWrite, url } from '../api.js';
import { readOnlyButton } from '../dialog.js';
import { h } from '../dom.js';
import { atLeast, count, figure, inTier, known, leastOf, plural, rate, recordsOf, sizeOf, sum } from '../format.js';
import { noneOf } from '../permissions.js';
import { number, table, text, wide } from '../table.js';
import { badge, button, heading, link, toggle, topicLink } from '../widgets.js';
import { findKeys } from './find.js';
import { createTopic } from './topic-forms.js';

export const sources = () => ({ topics: url('topics'), groups: url('groups') });

export function stateBadge(t) {
  if (leastOf(t, 'offline') > 0) return badge('bad', [figure(t, 'offline'), ' offline']);
  if (known(t.offline) && leastOf(t, 'underReplicated') > 0) return badge('warn', [figure(t, 'underReplicated'), ' under-replicated']);
  return known(t.offline) && known(t.underReplicated) ? badge('good', 'in sync') : badge('warn', 'unknown');
}

/** Sorts offline topics before those in an unknown state, and those before under-replicated ones. */
function gravity(t) {
  if (leastOf(t, 'offline') > 0) return 2 + leastOf(t, 'offline');
  return known(t.offline) && known(t.underReplicated) ? t.underReplicated / t.partitions : 2;
}

export const recordsColumn = number('Records', (row) => row.records?.count, (_, row) => recordsOf(row));

export const columns = [
  wide(text('Topic', 'topic', (name, t) => [topicLink(name), t.mirror && [' ', badge('plain', 'mirrored')]])),
  text('Cleanup', 'cleanupPolicy'),
  number('Partitions', 'partitions'),
  number('Replicas', 'replicationFactor'),
  recordsColumn,
  number('Records / s', 'rate', rate),
  number('Size', 'knownBytes', (_, t) => [sizeOf([t]), inTier([t]) && h('div.muted', inTier([t]))]),
  number('State', gravity, (_, t) => stateBadge(t)),
];

/** Returns a column with the lag of each topic's slowest group. */
function lagColumn(answer) {
  const worst = new Map();
  const isComplete = answer && !answer.incomplete;
  for (const g of answer?.groups ?? []) {
    for (const [topic, lag] of Object.entries(g.lagByTopic)) {
      const { least = 0, exact = isComplete } = worst.get(topic) ?? {};
      worst.set(topic, { least: Math.max(least, leastOf(g, `lagByTopic.${topic}`, lag)), exact: exact && known(lag) });
    }
  }
  return number('Max lag', (t) => worst.get(t.topic)?.least, (least, t) => {
    if (least == null) return !isComplete && count();
    return link('topic', { name: t.topic, tab: 'groups' }, worst.get(t.topic).exact ? count(least) : atLeast(least), least > t.records?.count && ' offsets');
  });
}

export function view(data, params) {
  const rows = data.topics?.topics.filter((t) => params.internal || !t.internal);
  return [
    heading('Topics', rows && `${plural(rows.length, 'topic')} with ${plural(sum(rows, 'partitions'), 'partition')}`,
      mayRead() && button('Find keys', () => findKeys({})),
      mayWrite() && button('Erase keys…', () => findKeys({ erase: true }), { class: 'danger' }),
      mayWrite() ? button('Create topic', createTopic, { class: 'primary' }) : readOnlyButton('Allow changes…')),
    table('topics', columns.toSpliced(-1, 0, lagColumn(data.groups)), rows,
      { sort: 'Topic', empty: noneOf('topics'), tools: toggle('Internal topics', 'internal') }),
  ];
}
