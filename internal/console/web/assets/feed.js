// Keeps answers of the API fresh. Each has a loop of its own, so a slow or forbidden one does not delay the others.
import { request } from './api.js';
import { addRates } from './rates.js';
import { current } from './route.js';
import { continueSearch } from './search.js';

const defaultIntervalMs = 2000;
// A slow answer is requested less often: the pause is at least this multiple of its duration.
const backoffFactor = 4;
const maxIntervalMs = 20_000;
// A request that waits for a silent broker takes much longer than this. Meanwhile the last answer must not pass for the present state.
const lateMs = 5000;

export class Feed {
  answer;
  error;
  /** It is set while an answer is overdue. */
  late;
  #timer;
  #abort;

  /** isDue tells whether to poll now, given whether the last request had a passing failure. onChange runs after each answer or error. */
  constructor(address, isDue, onChange, intervalMs = defaultIntervalMs) {
    Object.assign(this, { address, isDue, onChange, intervalMs });
    this.load();
  }

  async load() {
    this.stop();
    this.#abort = new AbortController();
    const { signal } = this.#abort;
    const began = performance.now();
    const overdue = setTimeout(() => {
      this.late = true;
      this.onChange(this);
    }, lateMs);
    try {
      this.#accept(await request(this.address, { signal }).finally(() => {
        clearTimeout(overdue);
        if (!signal.aborted) this.late = false;
      }));
      if (!current().params.follow) await continueSearch(this.address, this.answer, signal, () => this.onChange(this));
      if (signal.aborted) return;
    } catch (error) {
      if (signal.aborted) return;
      this.error = error;
      if (error.status < 500) this.answer = undefined; // the thing is gone or forbidden, not just out of reach
    }
    this.#schedule(Math.min(Math.max(this.intervalMs, backoffFactor * (performance.now() - began)), maxIntervalMs));
    this.onChange(this);
  }

  /** Ends the loop and the request under way, which also ends the broker's work on it. */
  stop() {
    clearTimeout(this.#timer);
    this.#abort?.abort();
  }

  #accept(answer) {
    this.error = undefined;
    if (answer.at === this.answer?.at) return;
    addRates(answer, this.answer);
    this.answer = answer;
  }

  #schedule(delay) {
    if (this.error?.status === 403) return; // Each attempt would be another denial in the audit log.
    const mayRecover = this.error && this.error.status !== 400; // a new topic takes a moment to reach all brokers
    this.#timer = setTimeout(() => (this.isDue(mayRecover) ? this.load() : this.#schedule(defaultIntervalMs)), delay);
  }
}
