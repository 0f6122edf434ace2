// Tables filter and sort all their rows but build elements for one page only.
import { h } from './dom.js';
import { count, shown as onPage } from './format.js';
import { current, update } from './route.js';
import { button } from './widgets.js';

const collator = new Intl.Collator('en', { numeric: true });

/** Defines a column. value is a field name or a function of the row, and is what sorts and filters. show gets it and the row. */
export function text(label, value, show = (v) => v) {
  return { label, value: typeof value === 'string' ? (row) => row[value] : value, show };
}

export const number = (label, value, show = count) => ({ ...text(label, value, show), numeric: true });

/** Marks a column of long text, which gets a line of its own on a phone. */
export const wide = (column) => ({ ...column, wide: true });

/** Defines the last column, with the buttons of a row. */
export const actions = (buttons) => ({ ...text('', () => null, (_, row) => h('div.row', buttons(row))), actions: true });

/** Marks the text for an empty list that is complete even if the rest of the page is not. */
export const certain = (text) => ({ certain: text });

const emptyText = (empty) => empty?.certain ?? (onPage.incomplete ? 'Unknown, because some data is missing.' : empty);

/** Shows rows in the given order. Missing rows have not been loaded. */
export function plainTable(columns, rows, empty, header = (c) => h('th', { class: classOf(c) }, c.label)) {
  if (!rows?.length) return h('p.card.empty', rows ? emptyText(empty) : 'Unknown');
  const cell = (c, row) => h('td', { class: classOf(c), 'data-label': c.label }, [c.show(c.value(row), row)]);
  return h('div.card.scroll', h('table',
    h('thead', h('tr', columns.map(header))),
    h('tbody', rows.map((row) => h('tr', columns.map((c) => cell(c, row)))))));
}

const classOf = (column) => (column.numeric ? 'number' : (column.wide && 'wide') || (column.actions && 'actions'));

/**
 * Shows rows with a filter, sorting and pages. name is a plural noun, and also prefixes the parameters in the address.
 * sort is the label of a column, with a leading minus for descending order. Short tables have a filter only if they have tools.
 */
export function table(name, columns, rows, { sort: defaultSort, tools, empty = `No ${name}.`, pageRows = 50 } = {}) {
  const param = (key) => current().params[`${name}.${key}`];
  const set = (key, value) => update({ [`${name}.page`]: null, [`${name}.${key}`]: value });
  const [filter, sort] = [param('filter') ?? '', param('sort') ?? defaultSort];
  const shown = sorted(filtered(rows ?? [], columns, filter), columns, sort);
  const page = Math.max(1, Math.min(parseInt(param('page')) || 1, Math.ceil(shown.length / pageRows)));
  const [first, end] = [(page - 1) * pageRows, Math.min(page * pageRows, shown.length)];

  const header = (c) => {
    if (c.actions) return h('th', { 'aria-label': 'Actions' });
    const order = (sort === c.label && 'ascending') || (sort === '-' + c.label && 'descending');
    const descendNext = order ? order === 'ascending' : c.numeric;
    return h('th', { class: classOf(c), 'aria-sort': order }, button(c.label, () => set('sort', (descendNext ? '-' : '') + c.label)));
  };
  const label = `Filter ${name}`;
  return h('div',
    h('div.row.tools', Boolean(tools || filter || rows?.length > 10) && [
      h('input', { type: 'search', value: filter, placeholder: label, 'aria-label': label, oninput: (e) => set('filter', e.target.value) }), tools]),
    plainTable(columns, rows && shown.slice(first, end), filter ? `No ${name} match “${filter}”.` : empty, header),
    shown.length > pageRows && h('div.row.pager', h('span.muted', `${count(first + 1)}–${count(end)} of ${count(shown.length)}`),
      button('Previous', () => set('page', page - 1), { disabled: page === 1 }),
      button('Next', () => set('page', page + 1), { disabled: end === shown.length })));
}

function filtered(rows, columns, filter) {
  const needle = filter.trim().toLowerCase();
  const matches = (value) => typeof value === 'string' && value.toLowerCase().includes(needle);
  return needle ? rows.filter((row) => columns.some((c) => matches(c.value(row)))) : rows;
}

export function sorted(rows, columns, sort) {
  const column = columns.find((c) => c.label === sort?.replace(/^-/, ''));
  if (!column) return rows;
  const sign = sort.startsWith('-') ? -1 : 1;
  const compare = column.numeric ? (a, b) => (a ?? -1) - (b ?? -1) : (a, b) => collator.compare(a ?? '', b ?? '');
  return rows.toSorted((a, b) => sign * compare(column.value(a), column.value(b)));
}
