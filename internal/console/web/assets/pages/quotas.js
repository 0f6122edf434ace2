import { post, url } from '../api.js';
import { ask } from '../dialog.js';
import { h, render } from '../dom.js';
import { bytes, muted } from '../format.js';
import { actions, number, table, text, wide } from '../table.js';
import { button, input, select } from '../widgets.js';
import { mayOnCluster, securityFrame, showNotices } from './security.js';

export const sources = () => ({ quotas: url('quotas') });

const entityTypes = { user: 'user', 'client-id': 'client id', ip: 'address' };
const perSecond = (n) => [bytes(n), '/s'];
const kinds = [
  { key: 'producer_byte_rate', label: 'Produce', unit: 'bytes per second', show: perSecond },
  { key: 'consumer_byte_rate', label: 'Consume', unit: 'bytes per second', show: perSecond },
  { key: 'request_percentage', label: 'Request time', unit: 'percent of one CPU', show: (n) => `${n}%` },
  { key: 'controller_mutation_rate', label: 'Partition changes', unit: 'per second', show: (n) => `${n}/s` },
  { key: 'connection_creation_rate', label: 'Connections', unit: 'new per second', show: (n) => `${n}/s`, ofAddress: true },
];

/** An entity maps its types to names. A null name is the default of that type. */
const partsOf = (entity) => Object.keys(entityTypes).filter((type) => type in entity).map((type) => [entityTypes[type], entity[type]]);
const nameOf = (entity) => partsOf(entity).map(([type, name]) => (name == null ? `default ${type}` : `${type} ${name}`)).join(', ');
const kindsOf = (types) => kinds.filter((kind) => Boolean(kind.ofAddress) === types.includes('ip'));

const columns = [
  wide(text('Applies to', (q) => nameOf(q.entity), (_, q) => partsOf(q.entity).map(([type, name], i) =>
    [i > 0 && ', ', name == null ? `default ${type}` : [muted(`${type} `), h('code', name)]]))),
  ...kinds.map(({ key, label, show }) => number(label, (q) => q.quotas[key], (n) => n != null && h('span', { title: `${key}=${n}` }, show(n)))),
];

const changes = actions((q) => [
  button('Change', () => changeQuota(q), { class: 'link' }),
  button('Delete…', () => deleteQuota(q), { class: 'link danger' }),
]);

export function view({ quotas: answer }) {
  const editable = mayOnCluster(answer, 'ALTER_CONFIGS');
  return [
    securityFrame('Each broker enforces a quota on its own. A default applies to those without a quota of their own.',
      editable && button('Set quota', createQuota, { class: 'primary' })),
    table('quotas', editable ? [...columns, changes] : columns, answer?.quotas, { sort: 'Applies to', tools: [] }),
  ];
}

const limitFields = (types, limits = {}) => h('div.pair', kindsOf(types).map(({ key, label, unit }) =>
  input(`${label}, ${unit}`, key, { type: 'number', min: 0, step: 'any', value: limits[key], placeholder: 'no limit' })));

/** Sets the limits that the form has, and removes those that it had before and has no more. */
async function save(entity, values, before = {}) {
  const set = Object.fromEntries(kinds.filter(({ key }) => values[key]).map(({ key }) => [key, Number(values[key])]));
  const remove = Object.keys(before).filter((key) => !(key in set));
  if (!remove.length && !Object.keys(set).length) throw new Error('enter at least one limit');
  return post('quotas/alter', null, { entity, set, remove });
}

function createQuota() {
  const fieldsOf = (types) => [
    h('div.pair', types.map((type) => input(`Name of the ${entityTypes[type]}`, type, { placeholder: 'empty for the default' }))),
    limitFields(types),
  ];
  const detail = h('div.stack', fieldsOf(['user']));
  const targets = [['user', 'A user'], ['client-id', 'A client id'], ['user,client-id', 'A user with a client id'], ['ip', 'An address']];
  ask('Set a quota', [
    select('Applies to', 'types', targets, null, (e) => render(detail, fieldsOf(e.target.value.split(',')))),
    detail,
  ], 'Save', async (values) => {
    const entity = Object.fromEntries(values.types.split(',').map((type) => [type, values[type].trim() || null]));
    showNotices('The quota is stored, but does not act', await save(entity, values));
    return `Saved the quota of ${nameOf(entity)}.`;
  });
}

function changeQuota({ entity, quotas }) {
  ask(`Quota of ${nameOf(entity)}`, limitFields(Object.keys(entity), quotas), 'Save', async (values) => {
    await save(entity, values, quotas);
    return `Saved the quota of ${nameOf(entity)}.`;
  });
}

function deleteQuota({ entity, quotas }) {
  ask('Delete a quota', h('p', `All limits of ${nameOf(entity)} are removed.`), 'Delete', async () => {
    await save(entity, {}, quotas);
    return `Deleted the quota of ${nameOf(entity)}.`;
  }, 'danger');
}
