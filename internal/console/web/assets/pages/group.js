import { mayWrite, post, request, url } from '../api.js';
import { charts } from '../chart.js';
import { ask, deleteButton, readOnlyButton } from '../dialog.js';
import { h, render } from '../dom.js';
import { count, exact, figure, known, localTime, muted, plural, sentence, withCommands } from '../format.js';
import { certain, number, plainTable, table, text, wide } from '../table.js';
import { assignments, button, heading, input, notice, offsetLink, partitionLink, section, select, tile, tiles } from '../widgets.js';
import { stateBadge } from './groups.js';
import { unreadSection } from './tombstones.js';

export const sources = ({ name }) => ({ group: url('group', { name }), history: url('group/history', { name }) });
export const intervals = { history: 10_000 };

const nameOf = (p) => `${p.topic}-${p.partition}`;

const partitionColumns = [
  wide(text('Partition', nameOf, (_, p) => partitionLink(p))),
  number('Committed', 'committed', (offset, p) => (known(offset) ? offsetLink(p, offset) : muted('none'))),
  number('End', 'endOffset', exact),
  number('Lag', 'lag'),
  wide(text('Member', 'member')),
];

const memberColumns = [
  wide(text('Member', (m) => m.instance ?? m.member)),
  text('Client', 'client'),
  text('Host', 'host'),
  wide(text('Assigned', (m) => Object.keys(m.assigned ?? {}).join(), (_, m) => assignments(m.assigned))),
];

export function view(data, { name }) {
  const g = data.group?.group;
  if (!g) return heading(name);
  const [committed, total] = [g.partitions.filter((p) => known(p.committed)).length, g.partitions.length];
  const unread = g.unreadTombstones;
  const actions = g.members.length ? muted('Stop the members to reset offsets or delete the group.') : [
    g.partitions.length > 0 && button('Reset offsets', () => resetOffsets(g), { class: 'primary' }),
    deleteButton('group', name, 'The group loses its position in all topics.'),
  ];
  return [
    heading(name, [stateBadge(g.state), ` ${g.type} group`], mayWrite() ? actions : readOnlyButton('Allow changes…')),
    tiles(
      tile('Lag', figure(g, 'lag'), committed ? `offsets in ${plural(total, 'partition')}` : 'the group has no commits'),
      tile('Members', count(g.members.length), g.assignor),
      tile('Coordinator', `Broker ${g.coordinator}`, g.epoch && `group epoch ${g.epoch}`)),
    h('div', g.notes?.map((note) => notice('warn', withCommands(note)))),
    unread && (unread.readers.length > 0 || !unread.complete) && unreadSection(unread, data.group.at),
    committed > 0 && charts(data.history?.chart, ['Lag', ['All topics', 'lag']], ['Records per second', ['Consumed', 'consumed']]),
    section('Partitions', table('partitions', partitionColumns, g.partitions)),
    section('Members', table('members', memberColumns, g.members, { empty: certain('No members.') })),
    g.rebalances && section('Last rebalances', rebalances(g.rebalances)),
  ];
}

const rebalanceColumns = [
  text('Time', 'time', (time) => localTime(Date.parse(time))),
  wide(text('Client', (r) => r.clientId || r.member)),
  text('Host', 'host'),
  wide(text('Reason', 'reason')),
  wide(text('The client says', 'clientReason')),
];

/**
 * @param {{since?: string, last?: object[], unknown?: string}} history
 * @returns {HTMLElement}
 */
function rebalances({ since, last, unknown }) {
  if (unknown) return notice('warn', sentence(`they are unknown: ${unknown}`));
  return h('div',
    h('p.muted', `The coordinator knows those since ${localTime(Date.parse(since))}.`),
    plainTable(rebalanceColumns, last, certain('No rebalance since then.')));
}

function resetOffsets(g) {
  const topics = [...new Set(g.partitions.map((p) => p.topic))];
  const detail = h('div');
  const onchange = ({ target }) => render(detail,
    target.value === 'time' && input('Local time', 'time', { type: 'datetime-local', step: 1, required: true }),
    target.value === 'offset' && input('Offset', 'offset', { inputmode: 'numeric', pattern: '[0-9]+', required: true }));
  ask(`Reset offsets of ${g.group}`, [
    select('Topic', 'topic', [['', 'All topics of the group'], ...topics.map((t) => [t, t])]),
    select('Move to', 'to', [['startOffset', 'Earliest'], ['endOffset', 'Latest'], ['time', 'A time'], ['offset', 'An offset']], null, onchange),
    detail,
  ], 'Preview', async (choice) => confirmReset(g.group, await planReset(g.group, choice)));
}

/** Returns the chosen partitions, each with a target offset that lies within its log. */
async function planReset(name, { topic, to, time, offset }) {
  const { offsets = [] } = to === 'time' ? await request(url('group/offsets-at', { name, at: new Date(time).getTime() })) : {};
  const byTime = new Map(offsets.map((o) => [nameOf(o), o.offset]));
  const { group } = await request(url('group', { name }));
  return group.partitions.filter((p) => !topic || p.topic === topic).map((p) => {
    const bounds = [p.startOffset, { ...p, offset, time: byTime.get(nameOf(p)) }[to], p.endOffset];
    if (!bounds.every(known)) throw new Error(`the leader of ${nameOf(p)} does not answer`);
    const [, clamped] = bounds.map(BigInt).sort((a, b) => Number(a - b));
    return { ...p, target: String(clamped) };
  });
}

function confirmReset(name, plan) {
  const columns = [text('Partition', nameOf), number('Now', 'committed', exact), number('New', 'target', exact)];
  ask(`New offsets of ${name}`, plainTable(columns, plan), 'Commit these offsets', async () => {
    await post('group/offsets', name, { offsets: plan.map(({ topic, partition, target }) => ({ topic, partition, offset: target })) });
    return `Committed ${plural(plan.length, 'offset')}.`;
  });
}
