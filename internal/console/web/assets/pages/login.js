import { post, session } from '../api.js';
import { form } from '../dialog.js';
import { h } from '../dom.js';
import { sentence } from '../format.js';
import { input, notice } from '../widgets.js';

export const brand = () => h('div.brand', h('img', { src: 'assets/icon.svg', alt: '', width: 24, height: 24 }), 'kbroker');

const gate = (title, ...content) => h('div.card.gate.stack', brand(), h('h1', title), content);

export function loginPage() {
  const logIn = (credentials) => post('login', null, credentials).then(() => location.reload());
  return gate('Log in',
    h('p.muted', 'Use your Kafka login. The console shows what your permissions allow.'),
    !isSecureContext && notice('warn', 'This connection is not encrypted.'),
    session.mechanisms.some((m) => m !== 'OAUTHBEARER') && form([
      input('User', 'user', { required: true, autocomplete: 'username' }),
      input('Password', 'password', { required: true, type: 'password', autocomplete: 'current-password' }),
    ], 'Log in', logIn),
    session.mechanisms.includes('OAUTHBEARER') &&
      form([input('OAuth access token', 'token', { required: true, type: 'password' })], 'Log in with the token', logIn));
}

export function unavailablePage(error) {
  return gate(error.status === 403 ? 'The console is off here' : 'Waiting for the broker',
    h('p', sentence(error.message)),
    h('p.row', ['healthz', 'readyz', 'metrics'].map((path) => h('a', { href: path }, '/' + path))));
}
