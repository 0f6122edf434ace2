// The records that the user has ticked. Another page or search drops them, so that none is sent unseen.
import { h } from '../dom.js';
import { redraw } from '../route.js';
import { button, checkbox } from '../widgets.js';
import { sendUnchanged } from './resend.js';

/** @typedef {import('./resend.js').Listed} Listed */

const ticked = new Set();
addEventListener('hashchange', () => ticked.clear());

/** @type {(record: Listed) => string} */
const placeOf = ({ partition, offset }) => `offset ${offset} of partition ${partition}`;

/** A topic that is created again has other records at the same places. */
const idOf = (record) => `${record.topicId} ${placeOf(record)}`;

/** @type {(records: Listed[], on: boolean) => void} */
function tick(records, on) {
  records.map(idOf).forEach((id) => (on ? ticked.add(id) : ticked.delete(id)));
  redraw();
}

/** A record that was sent, in whatever form, must not go again with the others. */
export const untick = (record) => tick([record], false);

/** @type {(record: Listed) => HTMLElement} */
export const selectionBox = (record) => h('input', {
  type: 'checkbox', 'aria-label': `Select ${placeOf(record)}`, checked: ticked.has(idOf(record)), onchange: (event) => tick([record], event.target.checked),
});

/** @type {(topic: string, records: Listed[]) => Array} */
export function selectionTools(topic, records) {
  const chosen = records.filter((r) => ticked.has(idOf(r)));
  return [
    checkbox('Select all', { checked: chosen.length === records.length, onchange: (event) => tick(records, event.target.checked) }),
    chosen.length > 0 && button(`Send ${chosen.length} again…`, () => sendUnchanged(topic, chosen, untick)),
  ];
}
