// Computes rates from two successive answers, so that the broker keeps no history.
import { known } from './format.js';

const maxPoints = 60;
const maxGapMs = 120_000;

/** Adds rate (offsets per second) and growth (bytes per second) to the rows of an answer, and their sums to its history. */
export function addRates(answer, previous) {
  const rowsOf = (a) => a.topics ?? (a.topic && a.partitions);
  if (!rowsOf(answer)) return;
  answer.history = [];
  const elapsed = answer.at - previous?.at;
  if (!(elapsed > 0 && elapsed < maxGapMs)) return;

  const perSecond = (now, then) => (known(now) && known(then) ? Math.max(0, now - then) * 1000 / elapsed : null);
  const before = new Map(rowsOf(previous).map((row) => [row.id ?? row.partition, row]));
  const point = {};
  for (const row of rowsOf(answer)) {
    const old = before.get(row.id ?? row.partition) ?? {};
    row.rate = perSecond(row.written ?? row.endOffset, old.written ?? old.endOffset);
    row.growth = perSecond(row.bytes, old.bytes);
    for (const field of ['rate', 'growth']) {
      if (row.internal || !before.has(row.id ?? row.partition)) continue;
      point[field] = known(row[field]) && point[field] !== null ? (point[field] ?? 0) + row[field] : null; // A part is no total.
    }
  }
  answer.history = [...previous.history, point].slice(-maxPoints);
}
