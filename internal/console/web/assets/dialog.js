// Dialogs lie outside the page, so a refresh never moves what the user is about to confirm.
import { post, session } from './api.js';
import { h, render, visible } from './dom.js';
import { sentence } from './format.js';
import { href, redraw, refresh } from './route.js';
import { button, input, notice, withValues } from './widgets.js';

const toastMs = 6000;

export function toast(message) {
  const element = h('p', message);
  document.getElementById('toast').replaceChildren(element);
  setTimeout(() => element.remove(), toastMs);
}

/** The tone and the text for each dialog that has work under way, or an outcome that must not get lost. */
const kept = new Map();

/** Lists a dialog above the page while it is closed, until the user dismisses it. */
export function keep(dialog, tone, text) {
  kept.set(dialog, { tone, text });
  redraw();
}

export function dismiss(dialog) {
  if (kept.delete(dialog)) redraw();
}

/** Reports whether the user can still get at a dialog. */
export const isReachable = (dialog) => dialog.open || kept.has(dialog);

export const keptDialogs = () => [...kept].filter(([dialog]) => !dialog.open).map(([dialog, { tone, text }]) => notice(tone,
  h('strong', dialog.getAttribute('aria-label')), `: ${text} `,
  button('Show', () => show(dialog), { class: 'link' }), ' · ', button('Dismiss', () => dismiss(dialog), { class: 'link' })));

function show(dialog) {
  document.body.append(dialog);
  dialog.showModal();
  if (kept.has(dialog)) redraw();
}

export function openDialog(title, ...content) {
  const onclose = () => {
    dialog.remove();
    if (kept.has(dialog)) redraw();
  };
  const dialog = h('dialog', { 'aria-label': title, onclose },
    h('div.heading', h('h2', title), button('Close', () => dialog.close())), content);
  show(dialog);
  dialog.querySelector('input, select, textarea')?.focus();
  return dialog;
}

/** Returns a form that shows what submit throws, and that cannot be sent twice at once. */
export function form(fields, action, submit, style = 'primary') {
  const [problem, send] = [h('div', { role: 'alert' }), h(`button.${style}`, action)];
  const onsubmit = withValues(async (values) => {
    const dialog = send.closest('dialog');
    send.disabled = true;
    dismiss(dialog);
    render(problem);
    try {
      await submit(values);
    } catch (error) {
      render(problem, notice('bad', sentence(error.message)));
      send.scrollIntoView({ block: 'nearest' });
      if (dialog && !dialog.open) keep(dialog, 'bad', sentence(error.message));
    }
    send.disabled = false;
  });
  return h('form.stack', { onsubmit }, fields, problem, send);
}

/** Opens a form in a dialog. submit may return a message for the user. */
export function ask(title, fields, action, submit, style) {
  const dialog = openDialog(title, form(fields, action, async (values) => {
    const message = await submit(values);
    dialog.close();
    if (message) toast(message);
    refresh();
  }, style));
}

/** Calls apply at once if a change has no risks, and otherwise after the user has read them. */
export function confirmRisks(what, risks, apply) {
  if (!risks.length) return apply();
  ask(`Change ${what}?`, risks.map((risk) => notice('warn', sentence(risk))), 'Change it anyway', apply, 'danger');
  return undefined;
}

/** kind is topic, group or user. A name with invisible characters is typed as it is shown. */
export function deleteButton(kind, name, consequence, style = 'danger') {
  const fields = () => [h('p', consequence, ' This cannot be undone.'), input(`Type the name of the ${kind}`, 'confirm', { required: true })];
  return button('Delete…', () => ask(`Delete ${name}`, fields(), `Delete ${kind}`, async ({ confirm }) => {
    await post(`${kind}/delete`, name, { confirm: confirm === visible(name) ? name : confirm });
    location.assign(href(`${kind}s`));
    return `Deleted ${name}.`;
  }, 'danger'), { class: style });
}

const allowChanges = 'http.console.access=write';
const waysToAllowChanges = [
  ['For a local cluster, in the directory where you started it', `kbroker cluster stop\nkbroker cluster start --set ${allowChanges}`],
  ['For a single node, add this to its command', `--override ${allowChanges}`],
  ['In server.properties', allowChanges],
  ['In a container', 'KAFKA_HTTP_CONSOLE_ACCESS=write'],
];

/** Explains how to allow changes. It stands where a page would offer them. */
export const readOnlyButton = (label) => button(label, () => openDialog('This console is read-only', h('div.stack',
  h('p', 'To create topics, produce records, reset offsets and change settings here, restart the node with ', h('code', allowChanges), '.'),
  waysToAllowChanges.map(([where, what]) => h('div', h('h3', where), h('pre', what))),
  h('p.muted', session.mechanisms.length ? 'Each user can then do what their ACLs allow.' : 'Everyone who can open the console can then make changes.'),
)), { title: 'How to allow changes' });
