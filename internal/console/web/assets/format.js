// Formats numbers and times. The API sends -1 for what it does not know, which must never look like 0.
import { h } from './dom.js';

const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });
const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export const known = (n) => n != null && n >= 0;
export const muted = (...content) => h('span.muted', content);
const ifKnown = (format) => (n) => (known(n) ? format(n) : muted('unknown'));

export const count = ifKnown((n) => whole.format(n));

/** incomplete is set while the page shows an answer for which a part of the cluster could not be asked. Its lists may then lack entries. */
export const shown = { incomplete: false };

/** Shows what is known of a number. A lower bound of zero says nothing. */
export const atLeast = (n, format = count) => (n > 0 ? h('span', { title: 'A part of this is unknown' }, '≥ ', format(n)) : muted('unknown'));

/** Shows a field of a row. For a sum with unknown parts, the API has the rest under atLeast. */
export const figure = (row, field, value = row[field]) => (known(value) ? count(value) : atLeast(row.atLeast?.[field]));

/** Returns the number by which a figure is sorted. */
export const leastOf = (row, field, value = row[field]) => row.atLeast?.[field] ?? value;

/** Shows a number that the page has counted or added up from a list. */
export const tally = (n, format = count) => (shown.incomplete ? atLeast(n, format) : format(n));

/** Offsets and ids have no separators, so that they can be copied. */
export const exact = ifKnown(String);
export const plural = (n, noun, nouns = `${noun}s`) => `${whole.format(n)} ${n === 1 ? noun : nouns}`;
/** Makes a sentence of a message. It leaves the case of a leading configuration key alone. */
export const sentence = (text) => text.replaceAll('\n', '; ').replace(/^[a-z](?=[a-z]*:? )/, (c) => c.toUpperCase()).replace(/\.?$/, '.');

// A command is in backticks, or else it goes on for as long as its words are known, or look like arguments.
const subcommands = 'list|describe|start|wait|cancel|run|drain|demote|undemote|cordon|uncordon|remove|add|elect|abort|hanging|check|upgrade|set|alter|reset|acknowledge';
const argument = String.raw`(?:--unclean(?: [\w.-]+)+|--[\w=-]+|[\w:.-]*[\dA-Z=][\w:=,.-]*(?<![.,:]))`;
const commandNames = 'acl|broker|client|compaction|config|feature|group|health|key|leader|logdir|mirror|quorum|reassign|scrub|tier|topic|transaction';
const command = new RegExp(`\`([^\`]+)\`|(kbroker (?:${commandNames})\\b(?: (?:${subcommands})\\b)?(?: ${argument})*)`);

/** Is sentence with its commands in code style. Each command after the first begins a new line with its clause. */
export function withCommands(text) {
  let commands = 0;
  return sentence(text).replace(/^Kbroker/, 'kbroker').split(/(?<=; )/).map((clause) => [
    clause.includes('kbroker ') && commands++ > 0 && h('br'),
    clause.split(command).map((part, i) => (part && i % 3 > 0 ? h('code', part) : part)),
  ]);
}

export function rate(n) {
  if (!known(n)) return muted('–');
  return n > 0 && n < 0.1 ? '<0.1' : short.format(n);
}

export const bytes = ifKnown((n) => {
  const power = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), byteUnits.length - 1);
  return `${(n / 1024 ** power).toFixed(power ? 1 : 0)} ${byteUnits[power]}`;
});

/**
 * Shows the number of records of a topic or a partition, which may be an upper bound.
 * @param {{records?: {count: number, exact: boolean}}} row
 * @returns {string | HTMLElement}
 */
export function recordsOf({ records }) {
  if (!records || records.exact) return count(records?.count);
  return h('span', { title: 'Not all of the log has been counted' }, '≤ ', count(records.count));
}

/** Shows the size of topics. If that of some partitions is unknown, it shows the rest as a lower bound. */
export function sizeOf(topics) {
  const total = sum(topics, 'bytes');
  const measured = topics?.filter((t) => known(t.knownBytes));
  if (known(total) || !measured?.length) return bytes(total);
  return atLeast(sum(measured, 'knownBytes'), bytes);
}

/**
 * Says how much of some topics is in the tier, or returns false if nothing is.
 * @param {{tieredBytes?: number}[]} [topics]
 * @returns {string | false}
 */
export function inTier(topics = []) {
  const total = topics.reduce((all, t) => all + Number(t.tieredBytes ?? 0), 0);
  return total > 0 && `${bytes(total)} in the tier`;
}

export const duration = ifKnown((ms) => {
  const [size, unit] = [[864e5, 'days'], [36e5, 'h'], [6e4, 'min']].find(([size]) => ms >= 2 * size) ?? [1000, 's'];
  return `${Math.round(ms / size)} ${unit}`;
});

/** Shows a time relative to now, which is the broker's clock in Unix milliseconds. */
export function ago(time, now) {
  if (!time) return muted('–');
  const age = now - Date.parse(time);
  return h('time', { datetime: time, title: time }, age < 0 ? `in ${duration(-age)}` : `${duration(age)} ago`);
}

/** Writes Unix milliseconds in the browser's time zone. A producer can set a timestamp that is no date. */
export function localTime(ms) {
  const shifted = new Date(ms - new Date(Number(ms)).getTimezoneOffset() * 6e4);
  return ms < 0 || isNaN(shifted) ? String(ms) : shifted.toISOString().slice(0, -1).replace('T', ' ');
}

/** Adds a field of all rows. The sum is unknown if a part is. */
export const sum = (rows, field) => (rows?.every((r) => known(r[field])) ? rows.reduce((total, r) => total + Number(r[field]), 0) : -1);
