// Talks to the broker. Addresses are relative, so the console works under any path of a proxy.
import { parse } from './json.js';
import { withQuery } from './route.js';

/** The answer of api/session. It has no access before a login. */
export const session = {};
export const mayRead = () => session.access !== 'metadata';
export const mayWrite = () => session.access === 'write';

export const url = (path, params) => withQuery('api/' + path, params);

// The node ends its work on a request after 20 seconds, so one that takes longer will get no answer.
const answerTimeoutMs = 30_000;

/** Returns an answer, or throws an error with the HTTP status if there is one. */
export async function request(address, { signal, timeoutMs = answerTimeoutMs, ...options } = {}) {
  const silence = () => {
    throw new Error('the node does not answer');
  };
  const response = await fetch(address, { ...options, signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), signal].filter(Boolean)) }).catch(silence);
  if (response.headers.get('Content-Type') !== 'application/json') {
    throw Object.assign(new Error(`unexpected answer with HTTP status ${response.status}`), { status: response.status, fromProxy: true });
  }
  const answer = parse(await response.text().catch(silence));
  if (answer.error) throw Object.assign(new Error(answer.error), { status: response.status });
  return answer;
}

export function post(path, name, body = {}, params = {}) {
  return request(url(path, { name, ...params }), { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
}

/** The ids of the requests of postRecords that have had no answer, by their content. */
const unanswered = new Map();

/** Is post for a request that writes records. If its answer is lost, the same request gets that answer instead of writing again. */
export async function postRecords(path, name, body, params) {
  const content = JSON.stringify([path, name, body, params]);
  const once = unanswered.get(content) ?? crypto.getRandomValues(new Uint32Array(4)).join('-');
  unanswered.delete(content);
  try {
    return await post(path, name, body, { ...params, once });
  } catch (cause) {
    if (cause.status && !cause.fromProxy) throw cause;
    unanswered.set(content, once);
    throw new Error(`${cause.message}, so the records may have been written. Sending the same again from this page writes nothing twice, ` +
      'unless the node has restarted or another node answers', { cause });
  }
}
