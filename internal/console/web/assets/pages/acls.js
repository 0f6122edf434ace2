import { post, url } from '../api.js';
import { ask } from '../dialog.js';
import { h, render } from '../dom.js';
import { muted, plural } from '../format.js';
import { actions, table, text, wide } from '../table.js';
import { badge, button, checkbox, checked, choices, input, link, select } from '../widgets.js';
import { mayOnCluster, securityFrame, showNotices } from './security.js';

export const sources = () => ({ acls: url('acls') });

const words = (name) => name.toLowerCase().replaceAll('_', ' ');
const typeOrder = ['TOPIC', 'GROUP', 'CLUSTER', 'TRANSACTIONAL_ID', 'DELEGATION_TOKEN', 'USER'];
const usualOperations = {
  TOPIC: 'A producer needs write, and a consumer needs read. Both include describe.',
  GROUP: 'A consumer needs read on its group.',
  CLUSTER: 'Whoever has alter can change all ACLs and passwords.',
  TRANSACTIONAL_ID: 'A transactional producer needs write.',
};

/** Joins the ACLs that differ only in their operation. */
function rulesOf(acls) {
  const rules = new Map();
  for (const { operation, ...rule } of acls) {
    const key = JSON.stringify(rule);
    if (!rules.has(key)) rules.set(key, { rule, operations: [] });
    rules.get(key).operations.push(operation);
  }
  return [...rules.values()];
}

function resource({ resourceType, patternType, resourceName }) {
  const type = words(resourceType);
  if (resourceType === 'CLUSTER') return 'the cluster';
  if (patternType === 'PREFIXED') return [muted(`${type}s that begin with `), h('code', resourceName)];
  return resourceName === '*' ? `all ${type}s` : [muted(`${type} `), h('code', resourceName)];
}

const columns = [
  wide(text('Principal', (r) => r.rule.principal)),
  text('Permission', (r) => words(r.rule.permission), (name) => badge(name === 'allow' ? 'good' : 'bad', name)),
  wide(text('Operations', (r) => r.operations.map(words).join(', '))),
  wide(text('Resource', (r) => `${words(r.rule.resourceType)} ${r.rule.resourceName}`, (_, r) => resource(r.rule))),
  text('Host', (r) => r.rule.host, (host) => (host === '*' ? muted('any') : host)),
];

export function view({ acls: answer }, { user }) {
  const shown = answer?.acls.filter((acl) => !user || [`User:${user}`, 'User:*'].includes(acl.principal));
  const editable = mayOnCluster(answer, 'ALTER');
  const remove = actions((r) => button('Delete…', () => deleteRule(r), { class: 'link danger' }));
  return [
    securityFrame(answer?.enabled && `${plural(answer.acls.length, 'ACL')}. Super users need none, and a deny wins over an allow.`,
      editable && button('Create ACL', () => createRule(answer.operations), { class: 'primary' })),
    user && answer?.enabled && h('p', `These are the rules for ${user} and for all users. `, link('acls', {}, 'Show all ACLs')),
    answer?.enabled === false
      ? h('p.card.empty', 'This cluster has no access control, so every client may do everything. To use ACLs, set ',
        h('code', 'super.users'), ' and ', h('code', 'authorizer.class.name'), ' on every node.')
      : table('ACLs', editable ? [...columns, remove] : columns, shown && rulesOf(shown), { sort: 'Principal', tools: [] }),
  ];
}

function aclsOf(rule, values) {
  const operations = checked(values, 'operation');
  if (!operations.length) throw new Error('choose at least one operation');
  return operations.map((operation) => ({ ...rule, operation }));
}

const operationBox = (operation, on) => checkbox(words(operation), { name: `operation:${operation}`, checked: on });

function createRule(operationsByType) {
  const fieldsOf = (type) => [
    type !== 'CLUSTER' && h('div.pair',
      select('Match', 'patternType', [['LITERAL', 'The exact name'], ['PREFIXED', 'Names that begin with']]),
      input('Name', 'resourceName', { required: true, placeholder: '* for all' })),
    choices('Operations', [...operationsByType[type], 'ALL'].map((operation) => operationBox(operation)), usualOperations[type]),
  ];
  const detail = h('div.stack', fieldsOf('TOPIC'));
  ask('Create an ACL', [
    h('div.pair',
      input('Principal', 'principal', { required: true, placeholder: 'User:alice', pattern: '[^:]+:.+', title: 'Such as User:alice or Group:sales' }),
      select('Permission', 'permission', [['ALLOW', 'Allow'], ['DENY', 'Deny']])),
    select('Resource', 'resourceType', typeOrder.map((type) => [type, words(type)]), null, (e) => render(detail, fieldsOf(e.target.value))),
    detail,
    input('Host', 'host', { placeholder: 'any' }),
    h('p.muted', 'A user with an ACL for a particular host cannot use the console.'),
  ], 'Create', async (values) => {
    const { permission, resourceType, patternType = 'LITERAL', resourceName = 'kafka-cluster' } = values;
    const rule = { principal: values.principal.trim(), host: values.host.trim() || '*', permission, resourceType, patternType, resourceName };
    const answer = await post('acls/create', null, { acls: aclsOf(rule, values) });
    showNotices('The ACL is stored, but may not act', answer);
    return `Created ${plural(answer.created.length, 'ACL')}.`;
  });
}

function deleteRule({ rule, operations }) {
  ask('Delete ACLs', [
    h('p', badge(rule.permission === 'ALLOW' ? 'good' : 'bad', words(rule.permission)), ' ', h('strong', rule.principal), ' on ',
      resource(rule), rule.host !== '*' && ` from ${rule.host}`),
    choices('Operations', operations.map((operation) => operationBox(operation, true)), 'Connected clients are affected at once.'),
  ], 'Delete', async (values) => {
    const { deleted } = await post('acls/delete', null, { acls: aclsOf(rule, values) });
    return `Deleted ${plural(deleted.length, 'ACL')}.`;
  }, 'danger');
}
