// The form above a topic's records. All its state is in the address.
import { h } from '../dom.js';
import { localTime } from '../format.js';
import { keyDecoders, valueDecoders } from '../keyview.js';
import { href, redraw, visit } from '../route.js';
import { button, checkbox, input, select, toggle, withValues } from '../widgets.js';

/** @typedef {Object<string, string>} Params */

// These are browse.MaxPartitions and browse.MaxConditions.
const maxPartitions = 100;
const maxConditions = 8;
const origins = [['newest', 'Newest'], ['oldest', 'Oldest'], ['offset', 'Offset'], ['time', 'Time']];
const parts = [['', 'Whole record'], ['key', 'Key'], ['value', 'Value'], ['headers', 'Headers']];
const matches = [['', 'Contains'], ['equals', 'Equals'], ['regex', 'Regular expression'],
  ['not-contains', 'Does not contain'], ['not-equals', 'Does not equal'], ['not-regex', 'Does not match']];

/** The names of each condition's parameters: text for the first, text2 for the second, and so on. */
const conditions = Array.from({ length: maxConditions }, (_, i) => ['in', 'field', 'match', 'text'].map((name) => name + (i ? i + 1 : '')));

/** The parameters that select records. */
export const searchParams = ['since', 'before', 'ignoreCase', ...conditions.flat()];

/** The parameters of the controls that are folded away. */
const foldedParams = ['partition', 'decoder', 'valueDecoder', 'conditions', ...searchParams.filter((name) => name !== 'text')];

/** Whether the rarer controls are shown, and for which address and topic that was decided. */
let fold = {};

/**
 * An address that uses a folded control opens them. They then stay open within the topic, also if the user resets that control.
 * @type {(params: Params) => boolean}
 */
function isUnfolded(params) {
  if (fold.address !== location.hash) {
    const open = foldedParams.some((name) => params[name]) || (fold.topic === params.name && fold.open);
    fold = { address: location.hash, topic: params.name, open };
  }
  return fold.open;
}

/** @type {(params: Params) => HTMLElement} */
function foldButton(params) {
  const flip = () => {
    fold.open = !fold.open;
    redraw();
  };
  const hidesUsed = !isUnfolded(params) && foldedParams.some((name) => params[name]);
  return button(['More options', hidesUsed && ' (in use)'], flip, { class: 'link fold', 'aria-expanded': String(isUnfolded(params)) });
}

/** @type {(ms?: string) => object} */
const timeAttributes = (ms) => ({ type: 'datetime-local', step: 1, value: ms ? localTime(ms).slice(0, -4) : null });

/** @type {(local?: string) => ?number} */
const millis = (local) => (local ? new Date(local).getTime() : null);

/** @param {Event} event */
const submit = (event) => event.target.form.requestSubmit();

/**
 * @param {{topic: string, partitions: number, internal: boolean}} topic
 * @param {Params} params
 * @param {boolean | undefined} compacted
 * @param {HTMLElement} listTools stands beside the main controls, to save a line
 * @returns {HTMLElement}
 */
export function searchForm(topic, params, compacted, listTools) {
  const from = params.from ?? 'newest';
  const used = conditions.findLastIndex((names) => names.some((name) => params[name])) + 1;
  const shown = conditions.slice(0, Math.max(1, used, parseInt(params.conditions) || 0));
  const search = ({ offset, time, since, before, from: chosen = 'newest', ...values }, count = shown.length) => {
    const origin = values.table ? 'newest' : chosen;
    visit(href('topic', {
      name: topic.topic, from: origin, ...values, at: { offset: offset?.trim(), time: millis(time) ?? Date.now() - 36e5 }[origin],
      since: millis(since), before: millis(before), conditions: count > 1 ? count : null,
      columns: params.columns, follow: origin === 'newest' ? params.follow : null,
    }));
  };
  const valuesOf = (event) => Object.fromEntries(new FormData(event.target.form));
  const remove = (event, index) => {
    const values = valuesOf(event);
    shown.slice(index).forEach((names, i) => names.forEach((name, j) => { values[name] = values[shown[index + i + 1]?.[j]]; }));
    event.target.form.reset(); // What was typed would otherwise stay in its old row.
    search(values, shown.length - 1);
  };
  return h('form.search', { onsubmit: withValues(search) },
    h('div.row.tools.common',
      h('div.row',
        select('Start at', 'from', params.table ? origins.slice(0, 1) : origins, from, submit),
        from === 'offset' && input('Offset', 'offset', { inputmode: 'numeric', value: params.at, placeholder: '0', size: 12 }),
        from === 'time' && input('Local time', 'time', timeAttributes(params.at ?? '0')),
        textField(conditions[0], params),
        h('button', 'Search')),
      h('div.row.switches',
        (compacted || params.table) && checkbox('Current table', { name: 'table', value: 1, checked: Boolean(params.table), onchange: submit }),
        from === 'newest' && !params.cursor && toggle('Follow', 'follow'),
        foldButton(params)),
      listTools),
    h('div.folded', { hidden: !isUnfolded(params) },
      shown.map((names, i) => h('div.row.tools', { role: 'group', 'aria-label': `Condition ${i + 1}` },
        conditionFields(names, params, i ? 'And in' : 'Look in'),
        i > 0 && textField(names, params),
        shown.length > 1 && button('Remove', (event) => remove(event, i)),
        i === shown.length - 1 && [
          button('And…', (event) => search(valuesOf(event), shown.length + 1), { title: 'Add a condition', disabled: shown.length === maxConditions }),
          checkbox('Ignore case', { name: 'ignoreCase', value: 1, checked: Boolean(params.ignoreCase) })])),
      h('div.row.tools',
        select('Partition', 'partition', partitionChoices(topic.partitions), params.partition ?? '', submit),
        input('Since', 'since', timeAttributes(params.since)),
        input('Before', 'before', timeAttributes(params.before)),
        !topic.internal && [
          select('Show keys as', 'decoder', keyDecoders, params.decoder ?? '', submit),
          select('Show values as', 'valueDecoder', valueDecoders, params.valueDecoder ?? '', submit)])));
}

/** @type {(names: string[], params: Params, label: string) => HTMLElement[]} */
function conditionFields([part, field, match], params, label) {
  const [fieldLabel, placeholder] = params[part] === 'headers' ? ['Header', 'any header'] : ['JSON field', 'customer.id'];
  return [
    select(label, part, parts, params[part] ?? '', submit),
    input(fieldLabel, field, { value: params[field], placeholder, size: 14 }),
    select('Match', match, matches, params[match] ?? ''),
  ];
}

/** @type {(names: string[], params: Params) => HTMLElement} */
const textField = ([, field, , text], params) =>
  input('Text', text, { type: 'search', value: params[text], placeholder: params[field] ? 'any value' : 'anywhere' });

/** @type {(total: number) => [string | number, string | number][]} */
function partitionChoices(total) {
  const single = Array.from({ length: total }, (_, p) => [p, p]);
  if (total <= maxPartitions) return [['', 'All'], ...single];
  const ranges = single.filter(([p]) => p % maxPartitions === 0).map(([p]) => `${p}-${Math.min(p + maxPartitions, total) - 1}`);
  return [...ranges.map((range, i) => [i ? range : '', range]), ...single];
}
