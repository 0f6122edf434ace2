// Sends copies of records to any topic, as for the repair of dead letters. The broker copies the bytes.
import { postRecords, request, url } from '../api.js';
import { encodeText } from '../data.js';
import { ask } from '../dialog.js';
import { h, render } from '../dom.js';
import { headerName, inWrittenOrder } from '../export.js';
import { muted, plural } from '../format.js';
import { checkbox, input, notice, pairs, textarea } from '../widgets.js';
import { PartEditor } from './part-editor.js';
import { lastFallback, partitionChoice, partitionFields } from './partition-choice.js';
import { subjectsOf } from './topic-forms.js';

/** @typedef {{topicId: string, partition: number, offset: number | string, key: ?object, value: ?object, headers: object[], origin?: string, state?: string}} Listed */

const maxSuggestions = 2000;

/** @type {(records: Listed[]) => string[]} */
const originsOf = (records) => [...new Set(records.map((r) => r.origin ?? ''))];

/** @type {(records: Listed[]) => string} */
const suggestedTarget = (records) => (originsOf(records).length === 1 ? originsOf(records)[0] : '');

/**
 * Returns the fields that choose the target, and the warnings about the records.
 * @param {Listed[]} records
 * @param {(topic: string) => void} [onTarget]
 * @returns {Array}
 */
function targetFields(records, onTarget = () => {}) {
  const [origins, value] = [originsOf(records), suggestedTarget(records)];
  const onchange = ({ target: field }) => {
    const [topic, fallback] = [field.value.trim(), field.form.elements.ifUnclear];
    if (fallback.value === 'ask' || fallback.querySelector('[selected]')?.value === fallback.value) fallback.value = lastFallback(topic);
    onTarget(topic);
  };
  const suggestions = h('datalist', { id: 'targets' });
  request(url('topics')).then(({ topics }) => suggestions.append(
    ...topics.filter((t) => !t.internal && !t.mirror).slice(0, maxSuggestions).map((t) => h('option', { value: t.topic }))), () => {});
  onTarget(value);
  const [tombstones, uncommitted] = [records.filter((r) => !r.value).length, records.filter((r) => r.state).length];
  return [
    input('To topic', 'target', { value, required: true, list: 'targets', onchange }),
    suggestions,
    origins.length === 1 && h('p.muted', value ? 'The headers name this topic as the origin.' : 'No known header names the origin.'),
    origins.length > 1 && notice('warn', 'The headers do not name the same origin for all records. They all go to the topic that you name.'),
    tombstones > 0 && notice('warn', `This includes ${plural(tombstones, 'tombstone')}. In a compacted topic, a tombstone deletes its key.`),
    uncommitted > 0 && notice('warn', `This includes ${plural(uncommitted, 'record')} of aborted or open transactions. Every consumer will see a copy.`),
  ];
}

/**
 * These come last in a dialog, next to the question that the broker may ask.
 * @type {(source: string, records: Listed[]) => HTMLElement[]}
 */
const placeFields = (source, records) => [
  partitionFields(suggestedTarget(records), [['origin', 'Where the record has come from']]),
  checkbox(`Use the same partition numbers as in ${source} instead`, { name: 'samePartition' }),
];

/** @type {(source: string, records: Listed[], values: Object<string, string>, edit?: object) => Promise<{sent: object[], failure?: string}>} */
function resend(source, records, values, edit) {
  const target = values.target.trim();
  return postRecords('topic/resend', target, {
    sourceId: records[0].topicId,
    records: records.map(({ partition, offset }) => ({ partition, offset: String(offset) })),
    samePartition: Boolean(values.samePartition),
    ...partitionChoice(target, values),
    edit,
  }, { source });
}

/** @type {(target: string, sent: {partition: number, offset: string}[]) => string} */
const sentMessage = (target, sent) =>
  `Sent ${plural(sent.length, 'record')} to ${target.trim()}${sent.length === 1 ? `, partition ${sent[0].partition}, offset ${sent[0].offset}` : ''}.`;

/**
 * After a failure, the same dialog sends only the records that are left.
 * @param {string} source
 * @param {Listed[]} records
 * @param {(record: Listed) => void} onSent
 */
export function sendUnchanged(source, records, onSent) {
  const left = inWrittenOrder(records);
  ask(`Send ${plural(records.length, 'record')} again`, [
    h('p', `A copy has the same key, value, headers and schema, and the present time. The original stays in ${source}.`),
    targetFields(records),
    placeFields(source, records),
  ], 'Send', async (values) => {
    const { sent, failure } = await resend(source, left, values);
    left.splice(0, sent.length).forEach(onSent);
    if (!failure) return sentMessage(values.target, sent);
    throw new Error(`${records.length - left.length} of ${records.length} records are sent, and “Send” continues with offset ${left[0].offset} ` +
      `of partition ${left[0].partition}, which failed: ${failure}`);
  });
}

/**
 * @param {string} source
 * @param {Listed & {keySchema?: object, valueSchema?: object}} record a whole record
 * @param {(record: Listed) => void} onSent
 */
export function editAndSend(source, record, onSent) {
  const [key, value] = [new PartEditor('Key', record.key, record.keySchema), new PartEditor('Value', record.value, record.valueSchema)];
  const doubt = h('div');
  let offering;
  const offerSubjects = (topic) => {
    const latest = (topic ? subjectsOf(topic) : Promise.resolve({})).then(({ subjects = [], error }) => {
      if (offering !== latest) return;
      render(doubt, error?.status >= 500 && notice('warn', `The topic’s schemas are unknown, so none is offered: ${error.message}`));
      [key, value].forEach((part) => part.offerSubjects(topic, subjects));
    });
    offering = latest;
  };
  const keep = (header, i) => checkbox(h('code.clip', headerName(header), ' ', muted(header.value?.text?.slice(0, 200))), { name: `keep${i}`, checked: true });
  ask(`Edit a copy of offset ${record.offset}`, [
    targetFields([record], offerSubjects),
    doubt,
    key.element,
    value.element,
    record.headers.length > 0 && h('fieldset.headers', h('legend', 'Headers to keep'), record.headers.map(keep)),
    textarea('New headers, one name=text per line', 'headers', 1),
    placeFields(source, [record]),
  ], 'Send', async (values) => {
    await offering;
    const { sent } = await resend(source, [record], values, {
      key: key.edit(),
      value: value.edit(),
      dropHeaders: [...record.headers.keys()].filter((i) => !values[`keep${i}`]),
      addHeaders: pairs(values.headers, 'header').map(([name, text]) => ({ key: name, value: encodeText(text) })),
    });
    onSent(record);
    return sentMessage(values.target, sent);
  });
}
