import { url } from '../api.js';
import { h } from '../dom.js';
import { ago, duration, exact } from '../format.js';
import { noneOf } from '../permissions.js';
import { number, table, text, wide } from '../table.js';
import { assignments, badge, heading, link, notice, offsetLink, partitionLink, section } from '../widgets.js';

export const sources = () => ({ transactions: url('transactions') });

const isOpen = (t) => /^(Ongoing|Prepare)/.test(t.state);

const hangingColumns = (now) => [
  wide(text('Partition', 'topic', (_, t) => partitionLink(t))),
  number('Blocks from offset', 'startOffset', (offset, t) => offsetLink(t, offset)),
  number('Producer', 'producerId', exact),
  text('Last write', 'lastWrite', (time) => ago(time, now)),
];

const idColumns = (now) => [
  wide(text('Transactional id', 'transactionalId')),
  text('State', 'state', (state, t) => badge(isOpen(t) ? 'warn' : 'plain', state)),
  number('Open for', (t) => (isOpen(t) && t.started ? Math.max(0, now - Date.parse(t.started)) : -1), (ms) => ms >= 0 && duration(ms)),
  wide(text('Blocks groups', (t) => t.blocks?.join(), (_, t) => t.blocks?.map((name) => h('div', link('group', { name }, name))))),
  number('Timeout', 'timeoutMs', duration),
  number('Producer', 'producerId', exact),
  number('Coordinator', 'coordinator', exact),
  wide(text('Partitions', (t) => Object.keys(t.partitions).join(), (_, t) => assignments(t.partitions))),
];

export function view(data) {
  const { hanging, hangingForbidden, transactions, at } = data.transactions ?? {};
  return [
    heading('Transactions', 'An open transaction stops read_committed consumers and compaction at its first offset.'),
    section('Hanging',
      h('p.muted', 'A transaction hangs if no coordinator will end it. All others end with their timeout at the latest.'),
      h('div', hanging?.length > 0 && notice('bad', 'None of the transactional ids that you may see will end these. ',
        h('code', 'kbroker transaction abort'), ' ends one by force.')),
      table('hanging transactions', hangingColumns(at), hangingForbidden ? null : hanging, { empty: noneOf('hanging transactions') })),
    section('Transactional ids', table('transactional ids', idColumns(at), transactions, { sort: '-Open for', empty: noneOf('transactional ids') })),
  ];
}
