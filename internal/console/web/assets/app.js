// Starts the console and connects the address, the feeds and the pages.
//
// A page has sources(params), which names the addresses of its data, and view(data, params), which returns its content. The
// view must cope with data that has not arrived. An optional isLive(source, params) exempts sources from polling,
// and optional intervals give some of them a longer pause.
import { mayRead, mayWrite, post, request, session, url } from './api.js';
import { keptDialogs, readOnlyButton, toast } from './dialog.js';
import { h, render } from './dom.js';
import { Feed } from './feed.js';
import { localTime, muted, sentence, shown } from './format.js';
import { groupsButton } from './membership.js';
import * as acls from './pages/acls.js';
import * as audit from './pages/audit.js';
import * as broker from './pages/broker.js';
import * as brokers from './pages/brokers.js';
import * as clients from './pages/clients.js';
import * as compaction from './pages/compaction.js';
import * as group from './pages/group.js';
import * as groups from './pages/groups.js';
import * as key from './pages/key-history.js';
import { brand, loginPage, unavailablePage } from './pages/login.js';
import * as mirror from './pages/mirror.js';
import * as mirrors from './pages/mirrors.js';
import * as overview from './pages/overview.js';
import * as quotas from './pages/quotas.js';
import * as schema from './pages/schema.js';
import * as schemas from './pages/schemas.js';
import { securityPages } from './pages/security.js';
import * as tier from './pages/tier.js';
import * as topic from './pages/topic.js';
import * as topics from './pages/topics.js';
import * as transactions from './pages/transactions.js';
import * as users from './pages/users.js';
import { filterNote } from './permissions.js';
import { watchNode } from './pulse.js';
import { current, href, refresh } from './route.js';
import { continueSignOn, forgetSignOn } from './signon.js';
import { button, heading, notice, tabs } from './widgets.js';

const pages = new Map(Object.entries({
  overview, brokers, broker, topics, topic, key, groups, group, clients,
  schemas, schema, transactions, compaction, tier, mirrors, mirror, audit, acls, users, quotas,
}));
const menu = ['Overview', 'Brokers', 'Topics', 'Groups', 'Clients', 'Schemas', 'Transactions', 'Compaction', 'Tier', 'Mirrors', 'Compare replicas', 'Security'];
const notFound = { sources: () => ({}), view: () => heading('No such page', 'Choose one from the menu.') };
const themes = ['auto', 'light', 'dark'];
const retryMs = 2000;
const startTimeoutMs = 8000;

const main = document.querySelector('main');
const feeds = new Map();
let paused = false;
let shownSubject;
/** The error while the node does not answer. */
let silence;
let stopWatching;

const currentPage = () => pages.get(current().page) ?? notFound;

function navigate() {
  const { page, params } = current();
  const sources = currentPage().sources(params);
  for (const [name, feed] of feeds) {
    if (sources[name] === feed.address) continue;
    feed.stop();
    feeds.delete(name);
  }
  for (const [name, address] of Object.entries(sources)) {
    const isLive = () => currentPage().isLive?.(name, current().params) ?? true;
    const isDue = (mayRecover) => !paused && !document.hidden && (mayRecover || isLive());
    if (address && !feeds.has(name)) feeds.set(name, new Feed(address, isDue, onAnswer, currentPage().intervals?.[name]));
  }
  const subject = href(page, { name: params.name });
  if (shownSubject && subject !== shownSubject) {
    document.querySelector('dialog')?.close();
    main.replaceChildren();
    main.focus();
    scrollTo(0, 0);
  }
  shownSubject = subject;
  draw();
}

/** Drops the data of the ended session, and asks for a login. */
const onSessionEnd = () => location.reload();

function onAnswer(feed) {
  if (feed.error?.status === 401) onSessionEnd();
  else navigate();
}

function watch() {
  stopWatching = watchNode((error) => {
    silence = error;
    draw();
  }, onSessionEnd);
}

function draw() {
  const all = [...feeds.values()];
  const data = Object.fromEntries([...feeds].map(([name, feed]) => [name, feed.answer]));
  const errors = new Set([silence, ...all.map((f) => f.error)].filter(Boolean).map((error) => sentence(error.message)));
  if (!errors.size && all.some((f) => f.late)) errors.add('The cluster is slow to answer.');
  const warnings = new Set(all.flatMap((f) => f.answer?.warnings ?? []));
  const stale = all.find((f) => f.answer && (f.error || f.late || silence));
  const user = session.signOn && session.user ? ` · ${session.user}` : ''; // nobody has typed the name that ACLs need
  const denied = all.some((f) => f.error?.status === 403);
  const changes = session.restricted ? 'changes as your ACLs allow' : 'changes allowed';
  shown.incomplete = all.some((f) => f.answer?.incomplete);
  main.setAttribute('aria-busy', !silence && all.some((f) => !f.answer && !f.error));
  main.classList.toggle('silent', Boolean(silence));
  render(document.getElementById('kept'), keptDialogs());
  render(main,
    h('div', { role: 'alert' }, [...errors].map((e) => notice('bad', e, stale && ` This is the state of ${localTime(stale.answer.at).slice(0, -4)}.`,
      denied && [' ', button('Try again', refresh, { class: 'link' })]))),
    h('div', !denied && filterNote(current().page)),
    h('div', warnings.size > 0 && h('details.notice.warn', h('summary', 'Some data is missing'), [...warnings].map((w) => h('p', sentence(w))))),
    h('div.page', currentPage().view(data, current().params)),
    h('footer.row', muted(`kbroker ${session.version} · node ${session.node}${user} · ${mayWrite() ? changes : 'read-only'} · JSON:`),
      [...feeds].map(([name, feed]) => h('a', { href: feed.address }, name))));
  render(document.getElementById('frame'), frame(stale || silence));
  document.title = `${main.querySelector('h1').textContent} · kbroker`;
}

function frame(stale) {
  const { page } = current();
  const entry = (label) => {
    const target = label.toLowerCase();
    if (target === 'security') return [label, href(securityPages[0]), securityPages.includes(page)];
    if (target === 'compare replicas') return [label, href('audit'), page === 'audit'];
    return [label, href(target), [page, page + 's', page === 'key' && 'topics'].includes(target)];
  };
  const offered = { 'Compare replicas': mayRead(), Schemas: session.schemas, Tier: session.tiered, Mirrors: session.mirrors || page.startsWith('mirror') };
  const [state, tone] = (paused && ['Paused', 'plain']) || (stale && ['Stale', 'bad']) || ['Live', 'good'];
  const { theme } = document.documentElement.dataset;
  return [
    button('Skip to content', () => main.focus(), { class: 'skip' }),
    brand(),
    tabs('Main', menu.filter((label) => offered[label] ?? true).map(entry)),
    h('div.row',
      !mayWrite() && h('span.optional', readOnlyButton('Read-only')),
      button([h(`span.dot.${tone}`), state], () => { paused = !paused; draw(); }, { title: paused ? 'Resume updates' : 'Pause updates' }),
      button(['Theme', h('span.detail', `: ${theme}`)], () => { setTheme(themes[(themes.indexOf(theme) + 1) % themes.length]); draw(); }),
      Boolean(session.signOn && session.user) && groupsButton(),
      session.mechanisms.length > 0 && button(['Log out', h('span.detail', ` ${session.user}`)], logOut)),
  ];
}

async function logOut() {
  feeds.forEach((feed) => feed.stop()); // their refusal would reload the page before it has left for the provider
  stopWatching();
  forgetSignOn();
  try {
    const { next } = await post('logout');
    main.replaceChildren();
    if (next) location.replace(next);
    else location.reload();
  } catch (error) {
    toast(sentence(error.message));
    feeds.forEach((feed) => feed.load());
    watch();
  }
}

/** Applies and stores a theme, or applies the stored one. */
function setTheme(theme) {
  try {
    if (theme) localStorage.setItem('kbroker-theme', theme);
    else theme = localStorage.getItem('kbroker-theme');
  } catch {
    // A browser that forbids storage keeps the choice until the next load.
  }
  document.documentElement.dataset.theme = theme ?? 'auto';
}

function focusSearch(event) {
  const search = main.querySelector('input[type=search]');
  if (event.key !== '/' || !search || event.target.closest('input, textarea, select, dialog')) return;
  event.preventDefault();
  search.focus();
}

async function start() {
  try {
    Object.assign(session, await request(url('session'), { timeoutMs: startTimeoutMs }));
  } catch (error) {
    main.replaceChildren(unavailablePage(error));
    if (error.status !== 403) setTimeout(start, retryMs);
    return;
  }
  let refusal;
  try {
    if (await continueSignOn()) return;
  } catch (error) {
    refusal = error;
  }
  if (!session.access) {
    main.replaceChildren(loginPage(refusal));
    main.querySelector('input, button').focus();
    return;
  }
  addEventListener('hashchange', navigate);
  addEventListener('refresh', () => feeds.forEach((feed) => feed.load()));
  addEventListener('redraw', draw);
  addEventListener('keydown', focusSearch);
  watch();
  navigate();
}

// A page that the Back button restores may have left for the provider, or belong to a session that has ended.
addEventListener('pageshow', (event) => event.persisted && location.reload());
setTheme();
start();
