// Compacting now and erasing a key. Both repeat their request for as long as their dialog is open.
import { post } from '../api.js';
import { form, openDialog } from '../dialog.js';
import { h, render } from '../dom.js';
import { localTime, muted, plural, sentence } from '../format.js';
import { refresh } from '../route.js';
import { button, download, input, meter, notice } from '../widgets.js';
import { obstacleList } from './erasuretime.js';
import { keyFields, keyOf } from './key.js';

const pauseMs = 1000;
const maxListed = 5;

/** @param {{topic: string}} row */
export function compactNow({ topic }) {
  const content = h('div.stack', { role: 'status' });
  const dialog = openDialog(`Compact ${topic}`, content);
  render(content, form([
    h('p', 'Every replica removes the values that are overwritten or deleted by now. Tombstones stay for as long as usual.'),
  ], 'Compact', () => follow(dialog, content, (progress) => post('topic/compact', topic, { progress }),
    (run) => run.done && notice('plain', `The topic is compacted on ${plural(run.replicas, 'replica')}.`))));
}

/** @param {{topic: string}} row */
export async function eraseKey({ topic }) {
  const [fields, content] = [await keyFields(topic), h('div.stack', { role: 'status' })];
  const dialog = openDialog(`Erase a key in ${topic}`, content);
  render(content, form([
    h('p', 'The key is deleted in all partitions, and its values leave every copy that the cluster controls. This cannot be undone.'),
    fields, input('Type the name of the topic', 'confirm', { required: true }),
  ], 'Erase', (values) => follow(dialog, content, (progress) => post('topic/erase', topic, { ...keyOf(values), confirm: values.confirm, progress }),
    (erasure) => erasure.receipt && receipt(erasure)), 'danger'));
  content.querySelector('input').focus();
}

/** Repeats step until result returns something to show. Only an error of the first step is thrown, which leaves the form in place. */
async function follow(dialog, content, step, result) {
  let { progress } = await step();
  let problem;
  while (dialog.open && !result(progress)) {
    const { compacted, replicas } = progress.compaction ?? progress;
    render(content,
      replicas > 0 && h('p', `${compacted} of ${plural(replicas, 'replica')} compacted `, meter(compacted, replicas, 'Progress')),
      problem && notice('bad', sentence(problem.message)),
      obstacleList(progress.obstacles.slice(0, maxListed), progress.obstacles.length - maxListed),
      h('p', muted('Keep this dialog open until the end is confirmed.')));
    await new Promise((resolve) => { setTimeout(resolve, pauseMs); });
    ({ progress = progress, problem } = await step(progress).catch((error) => ({ problem: error })));
  }
  render(content, result(progress));
  refresh();
}

function receipt(e) {
  return [
    e.writtenAgain.length > 0 && notice('bad', 'A producer or another erasure has written the key again. Erase it once more when that has stopped.'),
    e.notFound.length > 0 && notice('warn', 'No partition had a record of this key. Unless that is expected, check its spelling and format.'),
    notice('plain', `No copy that the cluster controls has a value that the key had before ${localTime(Date.parse(e.began))}.`),
    h('p', 'Receipt ', h('code', e.receipt), `, after a search of ${plural(e.brokers.length, 'broker')}. It does not cover:`),
    h('ul', e.notCovered.map((what) => h('li', what))),
    button('Download receipt', () => download(`erasure-${e.receipt}.json`, JSON.stringify(e, null, 2))),
  ];
}
