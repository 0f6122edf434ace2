// Compacting a topic now. The request is repeated until it is done, or the user dismisses its dialog.
import { post } from '../api.js';
import { dismiss, form, isReachable, keep, openDialog } from '../dialog.js';
import { h, render } from '../dom.js';
import { muted, plural, sentence } from '../format.js';
import { refresh } from '../route.js';
import { meter, notice } from '../widgets.js';
import { obstacleList } from './erasuretime.js';

const pauseMs = 1000;
const maxListed = 5;
export const underWay = 'This is under way.';

export const pause = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

export const compactionProgress = ({ compacted, replicas, obstacles = [] }) => [
  replicas > 0 && h('p', `${compacted} of ${plural(replicas, 'replica')} compacted `, meter(compacted, replicas, 'Progress')),
  obstacleList(obstacles.slice(0, maxListed), obstacles.length - maxListed),
];

/** @param {{topic: string}} row */
export function compactNow({ topic }) {
  const content = h('div.stack', { role: 'status' });
  const dialog = openDialog(`Compact ${topic}`, content);
  render(content, form([
    h('p', 'Every replica removes the values that are overwritten or deleted by now. Tombstones stay for as long as usual.'),
  ], 'Compact', async () => {
    const run = await repeatUntilDone(dialog, content, (progress) => post('topic/compact', topic, { progress }),
      (progress) => progress.done, 'Stay in the console until the end is confirmed.');
    if (!run) return;
    const outcome = `The topic is compacted on ${plural(run.replicas, 'replica')}.`;
    render(content, notice('plain', outcome));
    if (dialog.open) dismiss(dialog);
    else keep(dialog, 'plain', outcome);
    refresh();
  }));
}

/**
 * Repeats a step until it is done, and returns the last progress, or nothing if the user has dismissed the dialog. Only an error of the
 * first step is thrown, which leaves the form in place.
 * @param {HTMLDialogElement} dialog
 * @param {HTMLElement} content
 * @param {(progress?: object) => Promise<{progress: object}>} step
 * @param {(progress: object) => boolean} isDone
 * @param {string} hint
 * @returns {Promise<object | undefined>}
 */
export async function repeatUntilDone(dialog, content, step, isDone, hint) {
  let { progress } = await step();
  let problem;
  keep(dialog, 'plain', underWay);
  while (!isDone(progress)) {
    render(content, problem && notice('bad', sentence(problem.message)), compactionProgress(progress), h('p', muted(hint)));
    await pause(pauseMs);
    if (!isReachable(dialog)) return undefined;
    ({ progress = progress, problem } = await step(progress).catch((error) => ({ problem: error })));
  }
  return progress;
}
