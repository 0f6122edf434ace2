// Keeps asking whether the node answers and the session lasts. Feeds cannot tell: they may be paused, forbidden, or waiting for a slow search.
import { request, url } from './api.js';

const pauseMs = 2000;
const timeoutMs = 5000;

/**
 * Calls onChange with the error when the node has become silent, and without one when it is back. Returns a function that ends that.
 * @param {(error?: Error) => void} onChange
 * @param {() => void} onSessionEnd
 */
export function watchNode(onChange, onSessionEnd) {
  let [failed, stopped] = [false, false];
  const check = async () => {
    const { access, error } = await request(url('session'), { timeoutMs }).catch((error) => ({ error }));
    if (stopped) return;
    if (!error && !access) {
      onSessionEnd();
      return;
    }
    if (error || failed) onChange(error);
    failed = Boolean(error);
    wait();
  };
  const wait = () => setTimeout(() => (document.hidden ? wait() : check()), pauseMs);
  wait();
  return () => { stopped = true; };
}
