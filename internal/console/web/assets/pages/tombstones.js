// The readers that have missed tombstones or have yet to read some. The pages of compaction, of a topic and of a group show them.
import { h } from '../dom.js';
import { ago, exact, muted, plural } from '../format.js';
import { number, table, text, wide } from '../table.js';
import { badge, link, notice, partitionLink, section } from '../widgets.js';

const tones = { missed: 'bad', held: 'plain', reset: 'plain', 'possibly-missed': 'plain' };
const maxAdvice = 3;

function removal(r, now) {
  if (r.state !== 'held') return ago(r.missed, now);
  return r.deadline ? ago(r.deadline, now) : muted('when the group has read them');
}

const placeAndState = [
  wide(text('Partition', (r) => `${r.topic}-${r.partition}`, (_, r) => partitionLink(r))),
  text('State', 'state', (state) => badge(tones[state], state.replace('-', ' '))),
];

/** @param {number} now */
const clientColumns = (now) => [
  wide(text('Client', 'clientId')),
  text('Host', 'host'),
  ...placeAndState,
  text('Resumed', (r) => r.reset ?? r.missed, (at) => ago(at, now)),
];

const columns = (now) => [
  wide(text('Group', 'group', (name) => link('group', { name }, name))),
  ...placeAndState,
  text('Removal', (r) => r.missed ?? r.deadline, (_, r) => removal(r, now)),
  number('Committed', 'committed', exact),
];

const adviceNotice = (a) => notice(tones[a.state], h('strong', a.problem), h('p', a.remedy), a.command && h('p', h('code', a.command)),
  a.acknowledge && h('p', 'To end the report: ', h('code', a.acknowledge)));

/** Shows the entries that include selects. unread is absent in a cluster that does not track the removal of tombstones. */
export function unreadSection(unread, now, include = () => true) {
  if (!unread) return null;
  const advice = unread.advice.filter(include);
  const clients = (unread.clients ?? []).filter((c) => include(c) && c.state !== 'possibly-missed'); // The advice sums those up.
  const groups = unread.readers.filter((g) => include(g) && !g.expired); // It sums up the expired groups too.
  const other = unread.readers.some(include) ? 'other ' : '';
  const empty = unread.complete ? `No ${other}group has missed a tombstone.` : 'Unknown.';
  return section('Unread tombstones',
    h('div',
      !unread.complete && notice('warn', 'This list is incomplete. The note at the top of the page says why.'),
      advice.slice(0, maxAdvice).map(adviceNotice),
      advice.length > maxAdvice && notice('plain', `The table has ${plural(advice.length - maxAdvice, 'more case')}. `,
        h('code', 'kbroker compaction describe'), ' gives the remedy for each.')),
    table('readers', columns(now), groups, { empty, pageRows: 10 }),
    clients.length > 0 && table('clients', clientColumns(now), clients, { pageRows: 10 }));
}
