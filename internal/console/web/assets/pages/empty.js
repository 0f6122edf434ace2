// Deletes the records of a topic or a partition, after a preview.
import { post, request, url } from '../api.js';
import { ask } from '../dialog.js';
import { h } from '../dom.js';
import { exact, figure, plural } from '../format.js';
import { number, plainTable, text } from '../table.js';
import { input, notice, select } from '../widgets.js';
import { readersOf } from './groups.js';

/** @typedef {{partition: number, from: number | string, to: number | string}} Range */

const maxListedGroups = 10;

/** @type {(range: Range) => number} */
const offsetsIn = ({ from, to }) => Number(BigInt(to) - BigInt(from));

const columns = [
  text('Partition', (p) => `Partition ${p.partition}`),
  number('First offset', 'from', exact),
  number('Last offset', (p) => BigInt(p.to) - 1n, exact),
  number('Offsets', offsetsIn),
];

/**
 * @param {{topic: string, partitions: number}} row
 * @param {string} [policy] the topic's cleanup.policy
 * @param {string} [shownPartition]
 */
export function emptyTopic({ topic, partitions }, policy, shownPartition) {
  const choices = [['', 'All partitions'], ...Array.from({ length: partitions }, (_, p) => [p, `Partition ${p}`])];
  ask(`Empty ${topic}`, [
    h('p', 'This deletes records. The topic keeps its settings, and its offsets go on counting.'),
    select('Delete the records of', 'partition', choices, shownPartition),
  ], 'Preview', async ({ partition }) => {
    const [preview, readers] = await Promise.all([request(url('topic/empty', { name: topic, partition })), readersWarning(topic)]);
    const ranges = preview.partitions.filter(offsetsIn);
    if (!ranges.length) throw new Error('there are no records to delete');
    confirm(topic, partition, preview.topicId, ranges, [
      readers,
      policy?.includes('compact') && notice('warn', 'No tombstones are written, so consumers keep the keys that they have read.'),
    ]);
  });
}

/** @type {(topic: string) => Promise<HTMLElement | false>} */
async function readersWarning(topic) {
  const { groups = [], warnings } = await request(url('groups')).catch((error) => ({ warnings: [error] }));
  const behind = readersOf(topic, groups).filter((g) => g.lag !== 0);
  if (!behind.length) return warnings.length > 0 && notice('warn', 'It is not known whether all groups have read these records.');
  return notice('warn', `${plural(behind.length, 'group has', 'groups have')} not read all of this topic:`,
    h('ul', behind.slice(0, maxListedGroups).map((g) => h('li', g.group, ', lag ', figure(g, 'lag')))));
}

/** @type {(topic: string, partition: string, topicId: string, ranges: Range[], warnings: Array) => void} */
function confirm(topic, partition, topicId, ranges, warnings) {
  const what = partition ? `partition ${partition} of ${topic}` : topic;
  const total = ranges.reduce((all, range) => all + offsetsIn(range), 0);
  ask(`Empty ${what}?`, [
    h('p', `The records in ${plural(total, 'offset')} are deleted on all brokers. Those written after this preview stay. This cannot be undone.`),
    h('div.bounded', plainTable(columns, ranges)),
    warnings,
    input('Type the name of the topic', 'name', { required: true }),
  ], 'Delete these records', async ({ name }) => {
    await post('topic/empty', topic, { confirm: name, topicId, before: ranges.map((p) => ({ partition: p.partition, offset: String(p.to) })) });
    return `Emptied ${what}.`;
  }, 'danger');
}
