// The dialog that erases one record of a topic without compaction, and waits for the receipt.
import { post, request, url } from '../api.js';
import { form, openDialog } from '../dialog.js';
import { h, render } from '../dom.js';
import { localTime, muted, sentence } from '../format.js';
import { refresh } from '../route.js';
import { input, notice } from '../widgets.js';
import { repeatUntilDone } from './compact.js';
import { keepReceipt, receiptEnd } from './findings.js';

/** @typedef {{topicId?: string, partition: number, offset: number | string, timestamp: number | string}} Place */

/**
 * @param {{topic: string, id: string}} row
 * @param {Place} place
 * @param {HTMLElement} preview shows the record's key and value.
 */
export async function eraseRecord({ topic, id }, { topicId, partition, offset, timestamp }, preview) {
  const content = h('div.stack', { role: 'status' }, h('p.muted', 'Checking…'));
  const dialog = openDialog(`Erase a record of ${topic}`, content);
  const { refusal } = await request(url('record/erase', { name: topic })).catch((error) => ({ refusal: error.message }));
  if (refusal) {
    render(content, notice('warn', sentence(refusal)));
    return;
  }
  const record = { topicId: topicId ?? id, partition, offset: String(offset), timestamp: String(timestamp) };
  render(content, form([
    h('p', h('strong', `Partition ${partition} · offset ${offset}`), muted(` · ${localTime(timestamp)}`)),
    preview,
    h('p', 'Consumers stop getting this record at once, and it is removed from every copy that the cluster controls. ',
      'All other records keep their offsets. This cannot be undone.'),
    input('Reference for the receipt and the audit log', 'reference', { placeholder: 'optional, such as a case number' }),
    input('Type the name of the topic', 'confirm', { required: true }),
  ], 'Erase this record', async (typed) => {
    const receipt = await repeatUntilDone(dialog, content, (progress) => post('record/erase', topic, { ...typed, record, progress }),
      (progress) => Boolean(progress.receipt), 'Consumers no longer get the record. Stay in the console to get the receipt.');
    if (!receipt) return;
    keepReceipt(dialog, receipt);
    render(content, notice('plain', h('strong', receipt.summary)),
      h('p', `No copy that the cluster controls has offset ${offset} of partition ${partition}.`), receiptEnd(receipt));
    refresh();
  }, 'danger'));
  content.querySelector('input').focus();
}
