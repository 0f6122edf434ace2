// Edits the key or the value of a record. One that the user leaves alone is not sent, so it keeps its exact bytes.
import { encodeText } from '../data.js';
import { h, render } from '../dom.js';
import { compact, indent, isJSON, splitAtMember } from '../json.js';
import { hasMixedLineEnds, restoreLineEnds } from '../line-ends.js';
import { notice, select, textarea } from '../widgets.js';

const subjectPrefix = 'subject:';
// A request holds 2 MiB, in Base64.
const maxEditedLength = 1 << 20;

/**
 * Chooses the most convenient form in which a part can be edited. toStored turns the edited text into that form's stored text.
 * @param {?{text?: string, base64?: string}} data
 * @param {{json?: {text: string}}} [schema]
 * @returns {{form: string, text: string, toStored?: (text: string) => string}}
 */
function editable(data, schema) {
  if (!data) return { form: 'null', text: '' };
  if (schema?.json) return { form: 'schema', text: indent(schema.json.text) };
  if (data.base64) return { form: 'base64', text: data.base64 };
  const text = data.text ?? '';
  // White space is part of a key's identity, so only JSON without any is indented.
  if (/^[{[]/.test(text) && isJSON(text) && compact(text) === text) {
    if (Object.keys(JSON.parse(text)).sort().join() !== 'payload,schema') return { form: 'json', text: indent(text) };
    const [head, payload, tail] = splitAtMember(text, 'payload');
    return { form: 'envelope', text: indent(payload), toStored: (edited) => head + compact(edited) + tail };
  }
  return { form: 'text', text, toStored: (edited) => restoreLineEnds(text, edited) };
}

export class PartEditor {
  /**
   * @param {'Key' | 'Value'} label
   * @param {?object} data
   * @param {{type?: string, id?: number, guid?: string}} [schema]
   */
  constructor(label, data, schema) {
    this.name = label.toLowerCase();
    this.original = editable(data, schema);
    this.forms = [
      this.original.form === 'envelope' && ['envelope', 'JSON in the same Connect envelope'],
      schema?.type && ['schema', `JSON, encoded with the same schema (${schema.id ?? schema.guid})`],
      ['json', 'JSON, sent without white space'], ['text', 'Text'], ['base64', 'Bytes in Base64'], ['null', 'Null'],
    ].filter(Boolean);
    const { text, form } = this.original;
    if (text.length > maxEditedLength) {
      this.element = h('p.muted', `The ${this.name} is too large to edit here, and is sent as it is.`);
      return;
    }
    const rows = Math.min(text.split('\n').length + (label === 'Key' ? 0 : 2), 12);
    this.element = h('div.stack', textarea(label, this.name, rows, text), select(`The ${this.name} is`, null, this.forms, form),
      hasMixedLineEnds(text) && notice('warn', `The ${this.name} mixes kinds of line ends. If you add or remove lines, some may get the other kind.`),
      schema?.type === 'PROTOBUF' && h('p.muted', 'Fields that the schema lacks are not shown. They are kept only with the same schema.'));
    [this.area, this.choice] = this.element.querySelectorAll('textarea, select');
    this.untouched = this.area.value;
    this.choice.onchange = () => { this.chosenByUser = true; };
    this.area.oninput = () => { if (this.choice.value === 'null') this.choice.value = 'text'; };
  }

  /**
   * Text would be unreadable among records with a schema, so the topic's own subject is preselected for it.
   * @param {string} topic the one that the record is sent to
   * @param {string[]} subjects those of that topic
   */
  offerSubjects(topic, subjects) {
    if (!this.choice) return;
    let chosen = this.choice.value;
    if (!this.chosenByUser && ['json', 'text', 'envelope'].includes(this.original.form)) {
      chosen = subjects.includes(`${topic}-${this.name}`) ? `${subjectPrefix}${topic}-${this.name}` : this.original.form;
    }
    const fitting = subjects.filter((s) => !s.endsWith(this.name === 'key' ? '-value' : '-key')).map((s) => subjectPrefix + s);
    const offered = [...new Set([...fitting, chosen])].filter((form) => form.startsWith(subjectPrefix));
    render(this.choice, [...this.forms, ...offered.map((form) => [form, `JSON, encoded with ${form.slice(subjectPrefix.length)}`])]
      .map(([value, text]) => h('option', { value }, text)));
    this.choice.value = chosen;
  }

  /** @returns {{data: ?string, sameSchema?: boolean, schema?: {subject: string}} | undefined} */
  edit() {
    if (!this.choice) return undefined;
    const [form, text] = [this.choice.value, this.area.value];
    const sameForm = form === this.original.form;
    if (sameForm && text === this.untouched) return undefined;
    if (form === 'null') return { data: null };
    if (form === 'base64') return { data: this.#checked('Base64', () => btoa(atob(text))) };
    if (form === 'schema') return { data: encodeText(text), sameSchema: true };
    if (form.startsWith(subjectPrefix)) return { data: encodeText(text), schema: { subject: form.slice(subjectPrefix.length) } };
    if (form !== 'text') this.#checked('JSON', () => JSON.parse(text));
    if (form === 'json') return { data: encodeText(compact(text)) };
    return { data: encodeText(sameForm ? this.original.toStored(text) : text) };
  }

  /** @type {(format: string, read: () => *) => *} */
  #checked(format, read) {
    try {
      return read();
    } catch (cause) {
      throw new Error(`the ${this.name} is not valid ${format}${cause instanceof SyntaxError ? `: ${cause.message}` : ''}`, { cause });
    }
  }
}
