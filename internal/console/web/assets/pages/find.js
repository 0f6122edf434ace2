// The dialog that finds keys, previews their erasure and follows it. The node does the work, and the dialog asks for its status.
import { post, request, session, url } from '../api.js';
import { toBase64 } from '../data.js';
import { form, isReachable, keep, openDialog } from '../dialog.js';
import { h, render } from '../dom.js';
import { count, muted, plural, sentence } from '../format.js';
import { isDecoded, keyDecoders, keyFormats } from '../keyview.js';
import { refresh } from '../route.js';
import { checkbox, input, meter, notice, select } from '../widgets.js';
import { compactionProgress, pause, underWay } from './compact.js';
import { findingsView, keepReceipt, receiptView } from './findings.js';

const pauseMs = 400;
const selectors = [['key', 'Whole key'], ['prefix', 'Prefix'], ['field', 'Field of the key']];

/**
 * @typedef {object} Task
 * @property {string} [topic] Without it, the user types a pattern of topics.
 * @property {boolean} [erase]
 */

/** @param {Task} task */
export function findKeys(task) {
  new KeyDialog(task).showForm({});
}

/** Opens the preview for the key of a whole record. A key that cannot be typed as text is selected by its bytes. */
export function eraseKeyOf(topic, { key, keyView }, decoder) {
  const typable = isDecoded(keyView) && keyView.text.trim() !== '' && !/[\n\r\0\ufffd]/.test(keyView.text);
  new KeyDialog({ topic, erase: true }).showForm({ decoder, ...(typable ? { key: keyView.text } : { key: toBase64(key), format: 'base64' }) });
}

class KeyDialog {
  /** @param {Task} task */
  constructor(task) {
    this.task = task;
    this.content = h('div', { onclick: (event) => { if (event.target.closest('a')) this.dialog.close(); } });
    this.dialog = openDialog(`${task.erase ? 'Erase' : 'Find'} keys${task.topic ? ` in ${task.topic}` : ''}`, this.content);
    this.dialog.classList.add('broad');
    this.dialog.addEventListener('close', () => this.erasing || this.stop());
  }

  show(...content) {
    this.content.replaceChildren(h('div.stack', content));
  }

  /** Lets the node forget the search. If this request fails, it does so after a while. */
  stop() {
    if (this.id) post('keys/stop', null, { id: this.id }).catch(() => {});
    this.id = null;
  }

  showForm(values, ...above) {
    const { topic, erase } = this.task;
    const by = values.by ?? 'key';
    const redraw = (event) => {
      this.showForm(Object.fromEntries(new FormData(event.target.form)));
      this.content.querySelector('[name=by]').focus();
    };
    this.stop();
    this.show(above, form([
      erase && h('p', 'Nothing is erased until you have seen the matches and confirmed them.'),
      !topic && input('Topics, as a regular expression', 'topics', { value: values.topics, required: true, placeholder: 'shop\\..*' }),
      h('div.halves',
        select('Select by', 'by', selectors, by, redraw),
        select('Decode keys as', 'decoder', keyDecoders, values.decoder ?? ''),
        by === 'field' && input('Field', 'field', { value: values.field, required: true, placeholder: 'id' }),
        input({ key: 'Key', prefix: 'Prefix', field: 'Value' }[by], 'key', { value: values.key }),
        by !== 'field' && select('Written as', 'format', keyFormats, values.format ?? 'text')),
      by === 'key' && session.schemas && input('Subject of the key’s schema', 'subject',
        { value: values.subject, placeholder: 'only needed if keys of several types match' }),
      erase && input('Reference for the receipt and the audit log', 'reference', { value: values.reference, placeholder: 'optional, such as a case number' }),
    ], erase ? 'Preview' : 'Find', (typed) => this.search(typed, [])));
    this.content.querySelector('input').focus();
  }

  /** ignore lists the kinds of doubts that the user has accepted. */
  async search(values, ignore) {
    const { topics = this.task.topic, by, subject, ...selection } = values;
    this.stop();
    ({ id: this.id } = await post('keys/find', topics, {
      ...selection, prefix: by === 'prefix', schema: subject ? { subject } : null, pattern: !this.task.topic, plan: this.task.erase, ignore,
    }));
    const job = await this.follow('searching');
    if (job.state !== 'found') return this.showFailure(values, job);
    return this.show(findingsView(job, () => this.showForm(values)), this.task.erase && this.nextStep(topics, values, ignore, job));
  }

  /** Returns the form below a preview. */
  nextStep(topics, values, ignore, { findings, shortfalls = {}, needsCount }) {
    const doubts = findings.topics.flatMap((t) => t.doubts).filter((d) => !d.ignored && d.effect === 'refusal');
    if (doubts.length > 0) {
      return form(h('p', 'A receipt could mislead. Change the search, or accept these warnings; the receipt will list them.'),
        'Accept the warnings', () => this.search(values, [...new Set([...ignore, ...doubts.map((d) => d.kind)])]), 'plain');
    }
    const erasable = findings.topics.filter((t) => t.matches.length > 0 && !Object.hasOwn(shortfalls, t.topic));
    const choices = this.task.topic ? [] : erasable;
    const excluded = new Set(choices.filter(mayNameOthers).map((t) => t.topic));
    const effect = h('p');
    const update = () => {
      const keys = erasable.filter((t) => !excluded.has(t.topic)).flatMap((t) => t.matches).length;
      const submit = confirmation.querySelector('button.danger');
      submit.textContent = erasable.length > 0 ? `Erase ${plural(keys, 'key')}` : 'Get a receipt';
      submit.disabled = erasable.length > 0 && keys === 0;
      effect.textContent = erasable.length > 0
        ? `This removes the values of ${plural(keys, 'key')} from every copy that the cluster controls. It cannot be undone. ` +
          'It also compacts the whole topic, so all other keys lose their earlier values too.'
        : 'There is no key to erase. You can still have all copies checked, and get a receipt.';
    };
    const confirmation = form([
      choices.length > 0 && h('p', 'Tick the topics in which the keys are this person’s:'),
      choices.map((t) => topicChoice(t.topic, excluded, update)),
      effect,
      needsCount && input('Some of these keys may belong to other people. Type their number', 'expect', { type: 'number', required: true, min: 1 }),
      input(this.task.topic ? 'Type the name of the topic' : 'Type the regular expression again', 'confirm', { required: true }),
    ], 'Erase', async ({ confirm, expect }) => {
      const job = await this.erase(topics, { confirm, expect: Number(expect ?? 0), exclude: [...excluded] });
      if (job.state === 'done') {
        this.show(receiptView(job.receipt));
        keepReceipt(this.dialog, job.receipt);
      } else if (job.state === 'failed') {
        this.showFailure(values, job);
        keep(this.dialog, 'bad', sentence(job.error));
      }
      refresh();
    }, 'danger');
    update();
    return confirmation;
  }

  /** Returns the job when it has ended, or when the user has dismissed the dialog. Closing the dialog changes nothing. */
  async erase(topics, confirmation) {
    this.erasing = true;
    try {
      await post('keys/erase', topics, { id: this.id, ...confirmation }).catch(async (error) => {
        const { job } = await request(url('keys/status', { id: this.id })).catch(() => ({}));
        if (!job || job.state === 'found') throw error; // Otherwise only the answer was lost, now or at an earlier attempt.
      });
      keep(this.dialog, 'plain', underWay);
      return await this.follow('erasing');
    } finally {
      this.erasing = false;
    }
  }

  showFailure(values, job) {
    this.showForm(values, job.error && notice('bad', sentence(job.error)), compactionProgress(job));
  }

  /** Shows the progress, and returns the job once it has left a state or the dialog is gone. It outlasts errors of the network. */
  async follow(state) {
    const [status, address] = [h('div.stack', { role: 'status' }), url('keys/status', { id: this.id })];
    let [job, problem] = [{ state }];
    this.show(status);
    while (isReachable(this.dialog) && job.state === state) {
      render(status, problem && notice('bad', sentence(problem.message)), progressOf(job));
      await pause(pauseMs);
      ({ job = job, problem } = await request(address).catch((error) => ({ problem: error })));
      if (problem?.status < 500) return { state: 'failed', error: problem.message };
    }
    return job;
  }
}

/** @param {{doubts: {kind: string, effect: string}[]}} topic */
const mayNameOthers = (topic) => topic.doubts.some((d) => d.kind === 'types' && d.effect === 'warning');

/**
 * @param {string} topic
 * @param {Set<string>} excluded The topics that are not ticked.
 * @param {() => void} changed
 */
function topicChoice(topic, excluded, changed) {
  const toggle = () => {
    if (!excluded.delete(topic)) excluded.add(topic);
    changed();
  };
  return checkbox(topic, { checked: !excluded.has(topic), onchange: toggle });
}

function progressOf(job) {
  const erasing = job.state === 'erasing';
  return [
    h('p', erasing ? ['Erasing… ', muted('Stay in the console to get the receipt.')] : 'Searching…'),
    job.topic && h('p', `${job.topic}: ${count(job.read)} of ${plural(job.total, 'offset')} read `, meter(job.read, job.total, 'Progress')),
    compactionProgress(job),
  ];
}
