import { post, session, url } from '../api.js';
import { ask, deleteButton } from '../dialog.js';
import { h } from '../dom.js';
import { count, plural } from '../format.js';
import { actions, table, text, wide } from '../table.js';
import { badge, button, checkbox, checked, choices, input, link } from '../widgets.js';
import { mayOnCluster, securityFrame, showNotices } from './security.js';

export const sources = () => ({ users: url('users') });

const mechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'];

const columns = [
  wide(text('User', 'name', (name) => [name, name === session.user && [' ', badge('good', 'you')]])),
  wide(text('Mechanisms', (u) => u.credentials.map((c) => c.mechanism).join(' '), (_, u) =>
    u.credentials.map((c) => [h('span.badge.plain', { title: `${count(c.iterations)} iterations` }, c.mechanism), ' ']))),
];

const rowActions = (editable) => actions(({ name }) => [
  link('acls', { user: name }, 'ACLs'),
  link('quotas', { 'quotas.filter': name }, 'Quotas'),
  editable && [
    button('Change password', () => changePassword(name), { class: 'link' }),
    deleteButton('user', name, 'The user cannot authenticate again, and its connections are closed. ACLs and quotas stay.', 'link danger'),
  ],
]);

export function view({ users: answer }) {
  const users = answer && [...Map.groupBy(answer.credentials, (c) => c.user)].map(([name, credentials]) => ({ name, credentials }));
  const editable = mayOnCluster(answer, 'ALTER');
  return [
    securityFrame(users && `${plural(users.length, 'SCRAM user')}. Users of PLAIN, OAuth, Kerberos and certificates are defined elsewhere.`,
      editable && button('Create user', createUser, { class: 'primary' })),
    table('users', [...columns, rowActions(editable)], users, { sort: 'User', tools: [], empty: 'No SCRAM users.' }),
  ];
}

function passwordFields() {
  const attributes = { type: 'password', required: true, autocomplete: 'new-password' };
  return h('div.pair', input('Password', 'password', attributes), input('Repeat the password', 'repeated', attributes));
}

function setPassword(name, values, create) {
  if (values.password !== values.repeated) throw new Error('the two passwords differ');
  return post('user/password', name, { password: values.password, mechanisms: checked(values, 'mechanism'), create });
}

function createUser() {
  ask('Create a user', [
    input('Name', 'name', { required: true }),
    passwordFields(),
    choices('Mechanisms', mechanisms.map((m) => checkbox(m, { name: `mechanism:${m}`, checked: true }))),
  ], 'Create', async (values) => {
    const name = values.name.trim();
    showNotices(`${name} may have permissions already`, await setPassword(name, values, true));
    return `Created ${name}.`;
  });
}

function changePassword(name) {
  ask(`Change the password of ${name}`, [
    h('p.muted', 'Open connections stay authenticated. Sessions of this user in the console end at once.'),
    passwordFields(),
  ], 'Change', async (values) => {
    await setPassword(name, values);
    return `Changed the password of ${name}.`;
  });
}
