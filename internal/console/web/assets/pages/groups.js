import { url } from '../api.js';
import { figure, leastOf, muted, plural, tally } from '../format.js';
import { noneOf } from '../permissions.js';
import { number, table, text, wide } from '../table.js';
import { badge, heading, link } from '../widgets.js';

export const sources = () => ({ groups: url('groups') });

export const stateBadge = (state) => badge({ Stable: 'good', Empty: 'plain' }[state] ?? 'warn', state);

// Kafka Connect and others use the classic protocol for something else than consuming.
const kindOf = ({ type = 'classic', protocolType = type }) => ([type, 'consumer'].includes(protocolType) ? type : `${type} (${protocolType})`);

export const columns = [
  wide(text('Group', 'group', (name) => link('group', { name }, name))),
  text('Type', kindOf),
  text('State', 'state', stateBadge),
  number('Members', 'members'),
  number('Topics', (g) => (g.members < 0 ? -1 : Object.keys(g.lagByTopic).length)),
  number('Lag', (g) => leastOf(g, 'lag'), (_, g) => (g.noCommits ? muted('no commits') : figure(g, 'lag'))),
];

/** Returns the groups that read a topic, with their lag in it as lag. */
export const readersOf = (topic, groups) => groups?.filter((g) => Object.hasOwn(g.lagByTopic, topic))
  .map((g) => ({ ...g, lag: g.lagByTopic[topic], atLeast: { lag: g.atLeast?.[`lagByTopic.${topic}`] } }));

export function view(data) {
  const rows = data.groups?.groups;
  return [
    heading('Groups', rows && [tally(rows.length, (n) => plural(n, 'group')), ' · Lag counts offsets, of which a compacted topic has more than records.']),
    table('groups', columns, rows, { sort: '-Lag', tools: [], empty: noneOf('groups') }),
  ];
}
