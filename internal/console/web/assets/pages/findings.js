// The result of a search for keys, and the receipt of their erasure.
import { keep } from '../dialog.js';
import { h } from '../dom.js';
import { count, localTime, muted, plural, sentence } from '../format.js';
import { viewCell } from '../keyview.js';
import { number, plainTable, text, wide } from '../table.js';
import { badge, button, download, notice, offsetLink } from '../widgets.js';

const maxRows = 50;
const maxTopics = 10;

export function findingsView({ findings, shortfalls = {} }, changeSearch) {
  const topics = findings.topics.map((t) => ({ ...t, shortfall: Object.hasOwn(shortfalls, t.topic) ? shortfalls[t.topic] : t.problem ?? t.retention?.message }));
  const isNotable = (t) => t.matches.length > 0 || t.doubts.length > 0 || t.shortfall || t.keyless > 0;
  const withMatches = topics.filter((t) => t.matches.length > 0).length;
  const summary = findings.found > 0 ? `Found ${plural(findings.found, 'key')} in ${plural(withMatches, 'topic')}.` : 'No key matches.';
  return [
    h('div.row', { role: 'status' }, h('strong', summary), muted(`${plural(topics.length, 'topic')} read`),
      !findings.complete && badge('warn', 'incomplete'), button('Change the search', changeSearch, { class: 'link' })),
    topics.filter((t) => topics.length <= maxTopics || isNotable(t)).map(topicView),
    topics.some((t) => t.matches.length > maxRows) && button('Download all matches', () => download('keys.json', JSON.stringify(findings, null, 2))),
  ];
}

const formOf = (view) => [view.form, view.type].join(' ').trim();
const examples = (views) => h('ul', views.map((view) => h('li', h('code', view.text.slice(0, 200)), ' ', muted(`(${formOf(view)})`))));

/** @param {{matching: number, others: number, lacking: number, unreadable: number, firstUnreadable?: string}} counts */
function countsOf({ matching, others, lacking, unreadable, firstUnreadable }) {
  const offsets = firstUnreadable ? ` (first at ${firstUnreadable})` : '';
  return `${count(matching)} matching, ${count(others)} of others, ${count(lacking)} without the field, ${count(unreadable)} unreadable${offsets}`;
}

function topicView({ topic, coverage, records, keyless, counts, forms, matches, doubts, shortfall }) {
  return h('div.stack',
    h('h3', `${topic} `, muted(`${plural(records, 'record')} read`), ' ', badge(coverage === 'unknown' ? 'warn' : 'plain', coverage)),
    counts && h('p.muted', countsOf(counts)),
    shortfall && notice('warn', sentence(shortfall)),
    doubts.map((d) => notice(d.ignored ? 'plain' : 'warn', d.ignored && 'Accepted: ', sentence(d.message), examples(d.examples))),
    keyless > 0 && h('p.muted', `${plural(keyless, 'record')} without a key could not be compared.`),
    !matches.length && !doubts.length && forms.length > 0 && h('div', muted('No match. Its keys look like this:'), examples(forms.map((f) => f.example))),
    matches.length > 0 && plainTable([
      wide(text('Key', 'key', viewCell)),
      text('Form', (m) => formOf(m.key)),
      text('Partition', 'partition'),
      text('Last offset', 'offset', (offset, m) => [offsetLink({ topic, ...m }, offset), m.tombstone && [' ', badge('plain', 'tombstone')]]),
      number('Values', 'values'),
    ], matches.slice(0, maxRows)),
    matches.length > maxRows && h('p.muted', `There are ${count(matches.length - maxRows)} more.`));
}

export function receiptView(receipt) {
  const shortfallOf = (t) => t.problem ?? t.retention?.message ?? t.unknown;
  return h('div.stack', { role: 'status' },
    notice(receipt.erased && receipt.found > 0 && !receipt.topics.some((t) => t.mentions || t.warnings) ? 'plain' : 'warn', h('strong', receipt.summary)),
    receipt.writtenAgain.length > 0 && notice('bad', 'A producer or another erasure has written a key again. Erase it once more when that has stopped.'),
    receipt.topics.filter(shortfallOf).map((t) => h('p', h('strong', `${t.topic}: `), sentence(shortfallOf(t)))),
    receipt.complete && h('p', `No copy that the cluster controls has a value that a matching key had before ${localTime(Date.parse(receipt.began))}.`),
    receipt.tombstoneNote && h('p', receipt.tombstoneNote),
    plainTable([
      wide(text('Topic', 'topic')),
      text('Result', 'coverage'),
      wide(text('Keys read as', (t) => (t.lookedUp ? 'exact bytes' : t.readAs.map((f) => `${f.form} (${plural(f.records, 'record')})`).join(', ')))),
      wide(text('Records', (t) => (t.counts ? countsOf(t.counts) : ''))),
    ], receipt.topics),
    receiptEnd(receipt));
}

/** The cluster cannot issue a receipt again, so it must outlast its dialog. */
export const keepReceipt = (dialog, receipt) => keep(dialog, 'plain', `Receipt ${receipt.receipt} is ready.`);

/** @type {(receipt: object) => HTMLElement[]} */
export function receiptEnd(receipt) {
  return [
    h('p', 'Receipt ', h('code', receipt.receipt), receipt.reference && [' for ', h('code', receipt.reference)], ' does not cover:'),
    h('ul', receipt.notCovered.map((what) => h('li', what))),
    h('p.muted', receipt.selector.note),
    button('Download receipt', () => download(`erasure-${receipt.receipt}.json`, JSON.stringify(receipt, null, 2))),
  ];
}
