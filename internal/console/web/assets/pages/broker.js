import { post, url } from '../api.js';
import { ask, confirmRisks, openDialog } from '../dialog.js';
import { h } from '../dom.js';
import { bytes, count, muted, sum } from '../format.js';
import { href } from '../route.js';
import { settingDescription, settingValue } from '../settings.js';
import { plainTable, table, text, wide } from '../table.js';
import { badge, button, checkbox, heading, input, select, tabs, tile, tiles, toggle } from '../widgets.js';
import { directoryColumns, stateBadges } from './brokers.js';
import { demotionButton } from './demotion.js';
import { mayOnCluster } from './security.js';

const tabLabels = { settings: 'Settings', loggers: 'Log levels', directories: 'Log directories' };
const tabOf = (params) => (Object.hasOwn(tabLabels, params.tab) ? params.tab : 'settings');

export const sources = (params) => ({
  brokers: url('brokers'),
  rights: url('rights'),
  settings: tabOf(params) === 'settings' && url('broker/settings', { name: params.name }),
  loggers: tabOf(params) === 'loggers' && url('broker/loggers', { name: params.name }),
});

export const intervals = { settings: 5000, rights: 5000 };

export function view(data, params) {
  const { name } = params;
  const broker = data.brokers?.brokers.find((b) => String(b.id) === name);
  const directories = data.brokers?.logDirs?.filter((d) => String(d.broker) === name);
  const content = {
    settings: () => settingsTable(name, data.settings, params),
    loggers: () => loggersTable(name, data.loggers),
    directories: () => table('directories', directoryColumns.filter((c) => c.label !== 'Broker'), directories),
  };
  const total = (field) => (directories?.length ? sum(directories, field) : -1);
  return [
    heading(`Broker ${name}`, broker && [stateBadges(broker), ' ', broker.address, broker.rack && ` · rack ${broker.rack}`],
      broker && mayOnCluster(data.rights, 'ALTER') && demotionButton(broker)),
    tiles(
      tile('Leaders', count(broker?.leaders), 'partitions that it leads'),
      tile('Replicas', count(broker?.replicas), 'partitions that it stores'),
      tile('Size', bytes(total('bytes')), 'of all replicas')),
    tabs('Broker', Object.entries(tabLabels).map(([tab, label]) => [label, href('broker', { name, tab }), tab === tabOf(params)])),
    content[tabOf(params)](),
  ];
}

// In the order of precedence.
const sourceLabels = {
  DYNAMIC_BROKER_CONFIG: 'dynamic, this broker',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'dynamic, all brokers',
  STATIC_BROKER_CONFIG: 'static',
  DEFAULT_CONFIG: 'default',
};
const rankOf = (s) => Object.keys(sourceLabels).indexOf(s.source);
const isDynamic = (s) => s.source.startsWith('DYNAMIC');

const sourceColumn = text('Source', (s) => sourceLabels[s.source] ?? s.source,
  (label, s) => (label === 'default' ? muted(label) : badge(isDynamic(s) ? 'good' : 'plain', label)));

function valueOf(key, value, sensitive) {
  if (sensitive) return muted('hidden');
  return value ? settingValue(key, value) : muted(value === '' ? 'empty' : 'not set');
}

function settingsTable(broker, answer, params) {
  const editable = (s) => !s.readOnly && mayOnCluster(answer, 'ALTER_CONFIGS');
  const rows = answer?.settings.filter((s) => !params.dynamic || !s.readOnly).toSorted((a, b) => rankOf(a) - rankOf(b));
  return table('settings', [
    wide(text('Setting', 'name', (key, s) => [button(key, () => openSetting(broker, s, editable(s)), { class: 'link' }), settingDescription(s)])),
    wide(text('Value', 'value', (value, s) => valueOf(s.name, value, s.sensitive))),
    sourceColumn,
  ], rows, { tools: toggle('Only those that change without a restart', 'dynamic') });
}

function openSetting(broker, setting, editable) {
  const { name: key, value, sensitive, readOnly, synonyms, documentation } = setting;
  const about = [
    documentation && h('p', documentation.replace(/\s+/g, ' ')),
    synonyms.length > 0 && h('div', h('h3', 'Values ', muted('in order of precedence')),
      plainTable([wide(text('Setting', 'name')), wide(text('Value', 'value', (v, s) => valueOf(s.name, v, sensitive))), sourceColumn], synonyms)),
  ];
  if (!editable) {
    openDialog(key, h('div.stack', about, readOnly && h('p.muted', 'To change it, edit the node’s configuration and restart the node.')));
    return;
  }
  const scopes = [[broker, `Broker ${broker}`], ['default', 'All brokers']];
  ask(key, [
    about,
    h('div.pair',
      input('Value', 'value', sensitive ? { type: 'password', autocomplete: 'new-password' } : { value }),
      select('Applies to', 'scope', scopes, setting.source === 'DYNAMIC_DEFAULT_BROKER_CONFIG' ? 'default' : broker)),
    synonyms.some((s) => isDynamic(s) && s.name === key) && checkbox('Remove the dynamic value instead', { name: 'remove' }),
  ], 'Save', async (values) => {
    if (sensitive && !values.value && !values.remove) throw new Error('enter the new value');
    if (values.remove) checkIsSet(setting, values.scope, broker);
    const change = { key, value: values.remove ? null : values.value };
    const { risks } = await post('broker/risks', values.scope, change);
    return confirmRisks(key, risks, async () => {
      await post('broker/config', values.scope, change);
      const overridden = values.scope === 'default' && setting.source === 'DYNAMIC_BROKER_CONFIG';
      return `Saved ${key}.${overridden ? ` Broker ${broker} keeps its own value.` : ''}`;
    });
  });
}

/** The removal of a value that is not there would succeed, and leave the one that the user means. */
function checkIsSet({ name, synonyms }, scope, broker) {
  const [source, here, there] = scope === 'default'
    ? ['DYNAMIC_DEFAULT_BROKER_CONFIG', 'all brokers', `broker ${broker}`] : ['DYNAMIC_BROKER_CONFIG', `broker ${broker}`, 'all brokers'];
  if (synonyms.some((s) => s.name === name && s.source === source)) return;
  throw new Error(`the value is set for ${there}, and not for ${here}: choose that under “Applies to”`);
}

const levels = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL'];

function loggersTable(broker, answer) {
  const editable = mayOnCluster(answer, 'ALTER_CONFIGS');
  const root = answer?.loggers.find((l) => l.name === 'root');
  return table('loggers', [
    wide(text('Logger', 'name', (name, l) => (editable ? button(name, () => editLogger(broker, l), { class: 'link' }) : name))),
    text('Level', 'value', (level) => badge(level === root?.value ? 'plain' : 'warn', level)),
  ], answer?.loggers.toSorted((a, b) => (b === root) - (a === root)), { tools: [] });
}

function editLogger(broker, { name: key, value }) {
  const options = [...levels.map((level) => [level, level]), ...(key === 'root' ? [] : [['', 'Inherit']])];
  ask(`Log level of ${key}`, [
    h('p.muted', `The level applies to broker ${broker} until that restarts.`),
    select('Level', 'level', options, value),
  ], 'Save', async ({ level }) => {
    await post('broker/logger', broker, { key, value: level || null });
    return `Saved the level of ${key}.`;
  });
}
