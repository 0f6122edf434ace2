import { mayWrite, request, url } from '../api.js';
import { changeCell, changeDetails } from '../change.js';
import { hexDump, toBytes, toHex } from '../data.js';
import { openDialog, toast } from '../dialog.js';
import { h } from '../dom.js';
import { headerName, inWrittenOrder, jsonLine } from '../export.js';
import { bytes, count, localTime, muted, plural, sentence } from '../format.js';
import { isJSON, isJSONDocument, unescaped } from '../json.js';
import { isDecoded, oneLine, viewCell, windowOf } from '../keyview.js';
import { href, hrefWith } from '../route.js';
import { stopSearch } from '../search.js';
import { certain, number, plainTable, text, wide } from '../table.js';
import { copyButton, plainBlock, textBlock } from '../textblock.js';
import { badge, button, download, meter, notice, offsetLink } from '../widgets.js';
import { eraseKeyOf } from './find.js';
import { chooseColumns, fieldColumns } from './record-columns.js';
import { eraseRecord } from './record-erase.js';
import { searchForm, searchParams } from './record-search.js';
import { selectionBox, selectionTools, untick } from './record-selection.js';
import { editAndSend, sendUnchanged } from './resend.js';
import { formatName } from './schemas.js';

/**
 * @typedef {object} ListOptions
 * @property {boolean} [mayErase] It is set if keys may be erased.
 * @property {object | false} [erasable] The topic, if single records may be erased.
 * @property {boolean} [compacted] It is set if the topic can be shown as a table.
 * @property {boolean} [oneKey] It is set on the page of a key.
 */

const maxCellLength = 200;
const maxDialogLength = 256 * 1024;
const queryParams = ['name', 'partition', 'from', 'at', 'cursor', 'decoder', 'valueDecoder', 'columns', 'table', ...searchParams];

export const recordsAddress = (params) => url('records', Object.fromEntries(queryParams.map((name) => [name, params[name]])));

const complain = (error) => toast(sentence(error.message));

/** @type {(page: object | undefined, topic: object, params: object, options: ListOptions) => HTMLElement} */
export const recordsTab = (page, topic, params, options) => h('div.records',
  searchForm(topic, params, options.compacted, listTools(page, topic.topic, params)), recordsList(page, topic.topic, params, options));

/** @type {(page?: object) => boolean | undefined} */
const maySendFrom = (page) => mayWrite() && page?.records.some((r) => !r.decoded);

/** @type {(page: object | undefined, topic: string, params: object) => HTMLElement} */
export const listTools = (page, topic, params) => h('div.row.selection',
  h('div.row', maySendFrom(page) && selectionTools(topic, page.records)), button('Columns…', () => chooseColumns(page, params.columns)));

/** @type {(page: object | undefined, params: object, options: ListOptions) => string} */
function emptyText(page, params, { oneKey }) {
  if (page?.covered.some((c) => c.error)) return 'Unknown, because some partitions are missing.';
  if (oneKey || searchParams.some((name) => params[name])) return 'No record in the searched offsets matches.';
  return params.table ? 'No key in the searched offsets has a value.' : 'No records here.';
}

/** @type {(page: object | undefined, topic: string, params: object, options: ListOptions) => Array} */
export function recordsList(page, topic, params, options) {
  const open = (r) => showRecord(topic, r, params, options).catch(complain);
  return [
    page?.covered.filter((c) => c.error).map((c) => notice('warn', `Partition ${c.partition} is missing: ${c.error}`)),
    page?.openTransactions?.length > 0 && notice('warn',
      `An open transaction hides the last records of ${plural(page.openTransactions.length, 'partition')}, so the table lacks their changes.`),
    h('div', page?.limited && searchProgress(page)),
    plainTable(columnsOf(page, open, { ...options, maySend: maySendFrom(page) }), page?.records, certain(emptyText(page, params, options))),
    params.table && h('p.muted.footnote', 'The table has the newest committed value of each key, the latest change first, and no deleted keys.'),
    page && h('div.row.pager', coverage(page),
      page.records.length > 0 && button('Download page', () => downloadPage(topic, page.records).catch(complain),
        { title: 'Lines of JSON, as kbroker produce --format json reads them' }),
      page.next && !page.searching && h('a.button', { href: hrefWith({ cursor: page.next.join(), follow: null }) }, 'Continue')),
  ];
}

/**
 * The user's own columns take the place of format and size.
 * @type {(page: object | undefined, open: (record: object) => void, options: ListOptions & {maySend: boolean}) => object[]}
 */
function columnsOf(page, open, { oneKey, maySend }) {
  const [internal, own] = [page?.records.some((r) => r.decoded), fieldColumns(page)];
  return [
    text('Offset', 'offset', (offset, r) => [
      maySend && selectionBox(r),
      button(offset, () => open(r), { class: 'link', 'aria-label': `Open offset ${offset} of partition ${r.partition}` }),
      r.state && [' ', badge('warn', r.state)]]),
    !oneKey && text('Partition', 'partition'),
    text('Local time', 'timestamp', localTime),
    internal && text('Type', (r) => r.decoded?.type),
    !oneKey && text('Key', (r) => r, keyCell),
    ...own,
    wide(text('Value', (r) => r, valueCell)),
    !internal && !own.length && text('Format', valueFormatOf, (name, r) => [name, keyFormatOf(r) && muted(` key: ${keyFormatOf(r)}`)]),
    !own.length && number('Size', (r) => r.value?.size ?? 0, bytes),
  ].filter(Boolean);
}

/** @type {(covered: {from: number, to: number}[]) => number} */
const offsetsIn = (covered) => covered.reduce((total, c) => total + (c.to - c.from), 0);

/** @type {(page: {covered: object[], remaining?: number, searching?: boolean, failure?: string}) => HTMLElement} */
function searchProgress({ covered, remaining = 0, searching, failure }) {
  const done = offsetsIn(covered);
  const total = done + Number(remaining);
  const progress = `${count(done)} of ${plural(total, 'offset')}`;
  if (searching) return notice('plain', h('div.row', button('Stop', stopSearch), meter(done, total, 'Searched'), `Searching: ${progress}`));
  return notice(failure ? 'warn' : 'plain', `The search has stopped after ${progress}${failure ? `: ${failure}` : ''}. Continue to search the rest.`);
}

function coverage({ records, covered }) {
  const offsets = offsetsIn(covered);
  return h('details.muted',
    h('summary', `${plural(records.length, 'record')} in ${plural(offsets, 'offset')} of ${plural(covered.length, 'partition')}`),
    covered.filter((c) => c.to !== c.from).map((c) => h('p', `Partition ${c.partition}: offsets ${c.from} to ${BigInt(c.to) - 1n}`)));
}

/** @type {(data: {size: number}) => boolean} */
const isCut = (data) => toBytes(data).length < data.size;

const absent = (data) => muted(data ? 'empty' : 'null');

/** Leaves out the names of a decoded key's fields, so that group, topic and partition fit a cell. */
const shortKey = (key) => (key.size > maxCellLength ? key : { ...key, text: Object.values(JSON.parse(key.text)).join(' · ') });

const undecoded = (schema) => schema?.error && [h('span.badge.warn', { title: sentence(schema.error) }, 'not decoded'), ' '];

/** Reports whether the view of a key says more than its stored text, or than the JSON of its schema. */
function showsKeyView({ key, keyView, keySchema }) {
  if (!isDecoded(keyView)) return false;
  return keySchema?.json ? keyView.form !== formatName(keySchema.type) : !(key.text && ['text', 'JSON'].includes(keyView.form));
}

export function keyCell(r) {
  if (showsKeyView(r)) return viewCell(r.keyView);
  const misfit = r.key?.text && r.keyView; // Text is undecodable only for a decoder that the user has chosen.
  return [undecoded(r.keySchema ?? misfit), preview(r.decoded?.key ? shortKey(r.decoded.key) : r.keySchema?.json ?? r.key)];
}

function valueCell(r) {
  if (!r.value) return badge('plain', 'tombstone');
  if (isDecoded(r.valueView)) return viewCell(r.valueView);
  if (r.change) return changeCell(r.change);
  return [undecoded(r.valueSchema), preview(r.payload ?? r.decoded?.value ?? r.valueSchema?.json ?? r.value)];
}

const connectFormat = 'Connect';

/** @type {(r: object) => string} */
function valueFormatOf(r) {
  if (isDecoded(r.valueView)) return r.valueView.form;
  return r.payload && !r.valueSchema ? connectFormat : formatOf(r.value, r.valueSchema);
}

/** @type {(r: object) => string | undefined} */
function keyFormatOf(r) {
  if (!showsKeyView(r)) return r.keySchema?.json && formatOf(r.key, r.keySchema);
  if (!/^JSON with Connect/.test(r.keyView.form)) return r.keyView.form;
  return r.value && valueFormatOf(r) !== connectFormat ? connectFormat : undefined;
}

/** @type {(r: object) => Array} */
function valueBlock(r) {
  if (isDecoded(r.valueView)) return viewBlock(r.valueView, r.value);
  const stored = block(r.decoded?.value ?? r.valueSchema?.json ?? r.value);
  if (!r.payload) return [schemaNote(r.valueSchema), stored];
  return [schemaNote(r.valueSchema) ?? h('p.muted', "JSON with Connect's envelope"), block(r.payload), h('details', h('summary.muted', 'As stored'), stored)];
}

const viewBlock = (view, stored) => [
  h('p.muted', view.form, view.window && ` · window ${windowOf(view)}`),
  textBlock(view.text),
  h('details', h('summary.muted', 'As stored'), block(stored)),
];

/**
 * Names how a key or a value is stored, since a decoded one looks like plain JSON.
 * @param {?{size: number, base64?: string}} data
 * @param {{type?: string, id?: number}} [schema]
 * @returns {string}
 */
function formatOf(data, schema) {
  if (schema?.type) return formatName(schema.type) + (schema.id ? ` #${schema.id}` : '');
  if (!data?.size) return '';
  if (data.base64) return 'bytes';
  return isJSONDocument(data.text, isCut(data)) ? 'JSON' : 'text';
}

/** Says which schema a key or a value has, or why it is shown as bytes. */
function schemaNote(schema) {
  if (schema?.error) return notice('warn', `This cannot be decoded: ${schema.error}`);
  return schema && h('p.muted', `${formatName(schema.type)} · schema ${schema.id ?? schema.guid}`);
}

function preview(data) {
  if (!data?.size) return absent(data);
  if (data.base64) return h('code.clip', muted('hex '), toHex(toBytes(data).subarray(0, maxCellLength)));
  return h('code.clip', oneLine(data.text, isCut(data)).slice(0, maxCellLength));
}

function block(data) {
  if (!data?.size) return h('p', absent(data));
  const content = data.text ?? toBytes(data);
  const shown = content.slice(0, maxDialogLength);
  const hasEscapes = data.text && isJSON(shown) && unescaped(shown) !== shown;
  return [
    data.text ? textBlock(shown) : plainBlock(hexDump(shown)),
    shown.length < content.length && muted('Only the beginning is shown.'),
    hasEscapes && h('details', h('summary.muted', 'With its escapes'), plainBlock(shown)),
  ];
}

/**
 * Heads a key, a value or a header. The copy has all of the text, without the formatting, or else the bytes in hexadecimal.
 * @type {(title: Array | string, what: string, data?: {text?: string, base64?: string}) => HTMLElement}
 */
const partHeading = (title, what, data) => h('div.part', h('h3', title),
  Boolean(data?.text || data?.base64) && copyButton(what, () => data.text ?? toHex(toBytes(data)).replaceAll(' ', '')));

export async function loadWhole(name, { topicId, partition, offset }, { decoder, valueDecoder } = {}) {
  const { page } = await request(recordsAddress({ name, partition, from: 'record', at: offset, decoder, valueDecoder }));
  if (!page.records.length) throw new Error(page.covered[0].error ?? 'the record has been removed');
  if (topicId && page.records[0].topicId !== topicId) throw new Error('the topic was deleted and created again: load the page again');
  if (page.records[0].truncated) throw new Error('the record has more than 10,000 headers: read it with kbroker consume');
  return page.records[0];
}

/** Saves whole records in the order in which they were written, so that producing the file keeps the last value of each key. */
async function downloadPage(topic, records) {
  const kept = inWrittenOrder(records.filter((r) => !r.state));
  const lines = [];
  for (const r of kept) lines.push(jsonLine(topic, r.truncated ? await loadWhole(topic, r) : r));
  download(`${topic}.jsonl`, new Blob(lines));
  const omitted = [['aborted', 'of aborted transactions'], ['unstable', 'in or behind open transactions']]
    .map(([state, why]) => [records.filter((r) => r.state === state).length, why]).filter(([n]) => n > 0).map((part) => part.join(' '));
  toast(`Saved ${plural(kept.length, 'record')}${omitted.length ? `, without ${omitted.join(' and ')}` : ''}.`);
}

/**
 * @param {string} topic
 * @param {object} r a whole record
 * @returns {Array}
 */
export function recordDetails(topic, r) {
  const key = r.decoded?.key ?? r.keySchema?.json ?? r.key;
  const value = isDecoded(r.valueView) ? r.valueView : r.payload ?? r.decoded?.value ?? r.valueSchema?.json ?? r.value;
  return [
    h('p.muted', `Partition ${r.partition} · offset `, offsetLink({ topic, ...r }, r.offset), ` · ${localTime(r.timestamp)}`,
      r.decoded && ` · decoded as ${r.decoded.type}`),
    h('div', partHeading('Key', 'key', showsKeyView(r) ? r.keyView : key),
      showsKeyView(r) ? viewBlock(r.keyView, r.key) : [schemaNote(r.keySchema), block(key)]),
    r.change && changeDetails(r.change),
    h('div', partHeading(['Value ', r.value && muted(bytes(r.value.size))], 'value', value), valueBlock(r)),
    r.headers.map((header) => h('div',
      partHeading([muted('Header '), headerName(header)], 'header', header.value), block(header.value))),
  ];
}

/** @type {(topic: string, listed: object, params: object, options: ListOptions) => Promise<void>} */
async function showRecord(topic, listed, params, { mayErase, erasable, oneKey }) {
  const r = listed.truncated ? await loadWhole(topic, listed, params) : listed;
  const { columns, decoder, valueDecoder } = params;
  const history = href('key', { name: topic, partition: r.partition, offset: r.offset, columns, decoder, valueDecoder });
  const instead = (openOther) => () => {
    dialog.close();
    openOther();
  };
  const dialog = openDialog(`Record of ${topic}`, h('div.stack',
    h('div.row',
      r.key && !oneKey && h('a.button', { href: history }, 'Key history'),
      r.value && button('Download value', () => download(`${topic}-${r.partition}-${r.offset}`, toBytes(r.value))),
      mayWrite() && !r.decoded && [
        button('Send again…', instead(() => sendUnchanged(topic, [r], untick))),
        button('Edit and send…', instead(() => editAndSend(topic, r, untick)))],
      erasable && button('Erase this record…', instead(() => eraseRecord(erasable, r,
        h('div.stack', h('div', h('h3', 'Key'), keyCell(r)), h('div', h('h3', 'Value'), valueCell(r))))), { class: 'danger' }),
      mayErase && r.key && button('Erase this key…', instead(() => eraseKeyOf(topic, r, decoder)), { class: 'danger' })),
    recordDetails(topic, r)));
  dialog.classList.add('record');
}
