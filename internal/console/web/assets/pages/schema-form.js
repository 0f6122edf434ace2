import { mayWrite, post } from '../api.js';
import { ask, form, openDialog } from '../dialog.js';
import { h, render } from '../dom.js';
import { sentence } from '../format.js';
import { href } from '../route.js';
import { button, input, notice, pairs, select, textarea } from '../widgets.js';

/** @typedef {{subject?: string, schemaType?: string, schema?: string, references?: {name: string, subject: string, version: number}[]}} Version */

export const formats = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

/** @type {(action: 'check' | 'register', values: Record<string, string>) => Promise<object>} */
const submit = (action, { subject, schemaType, schema, references }) => post(`schema/${action}`, subject.trim(), {
  schemaType,
  schema,
  references: pairs(references, 'reference').map(([name, target]) => ({ name: name.trim(), subject: target.trim() })),
});

/**
 * Returns the button that opens the form for a new schema. A read-only console can only check it.
 * @param {string} label
 * @param {Version} [start] fills the form
 * @returns {HTMLElement}
 */
export const schemaButton = (label, start = {}) =>
  button(mayWrite() ? label : 'Check a schema', () => openForm(label, start), { class: mayWrite() && 'primary' });

/**
 * @param {string} title
 * @param {Version} start
 */
function openForm(title, start) {
  const verdict = h('div', { role: 'status' });
  /** @type {(values: Record<string, string>) => Promise<void>} */
  const check = async (values) => {
    const { compatible, reasons } = await submit('check', values).catch((error) => ({ reasons: [error.message] }));
    render(verdict, compatible ? notice('good', 'The schema is valid and compatible.')
      : notice('bad', h('p', 'The check has failed.'), reasons.map((reason) => h('p', sentence(reason)))));
  };
  const references = start.references?.map((r) => `${r.name}=${r.subject}@${r.version}`).join('\n');
  const fields = h('div.stack', { oninput: () => render(verdict) },
    h('div.halves',
      input('Subject', 'subject', { required: true, value: start.subject, placeholder: 'orders-value' }),
      select('Format', 'schemaType', Object.entries(formats), start.schemaType)),
    textarea('Schema', 'schema', 12, start.schema),
    textarea('References, one name=subject@version per line', 'references', 2, references),
    verdict);
  if (!mayWrite()) {
    openDialog('Check a schema', form(fields, 'Check', check));
    return;
  }
  const checkOnly = button('Check', ({ target }) => target.form.reportValidity() && check(Object.fromEntries(new FormData(target.form))));
  ask(title, [fields, h('div.row', checkOnly)], 'Register', async (values) => {
    render(verdict);
    const { version, id, added } = await submit('register', values);
    location.assign(href('schema', { name: values.subject.trim(), version }));
    return added ? `Registered version ${version} with ID ${id}.` : `The subject has this schema already, as version ${version}.`;
  });
}
