// Writes records as the lines that `kbroker consume --format json` prints and `kbroker produce --format json` reads.
import { toBytes } from './data.js';

/** Returns the field with the text of data, and for other bytes also the one with their Base64. */
const fields = (name, data) => (data?.base64 ? { [name]: null, [`${name}Base64`]: data.base64 } : { [name]: data && (data.text ?? '') });

export const headerName = (header) => new TextDecoder().decode(toBytes(header.key));

/**
 * Merges the partitions by timestamp. Within a partition the offsets decide, whatever the timestamps say.
 * @type {(records: object[]) => object[]}
 */
export function inWrittenOrder(records) {
  const byOffset = records.toSorted((a, b) => a.partition - b.partition || Number(BigInt(a.offset) - BigInt(b.offset)));
  const queues = [...Map.groupBy(byOffset, (r) => r.partition).values()];
  const earliest = () => queues.filter((q) => q.length > 0).reduce((a, b) => (Number(b[0].timestamp) < Number(a[0].timestamp) ? b : a));
  return records.map(() => earliest().shift());
}

/** The record must be whole, not a preview. */
export function jsonLine(topic, record) {
  const time = new Date(Number(record.timestamp));
  const isDate = time >= 0 && time.getUTCFullYear() <= 9999;
  const rest = JSON.stringify({
    ...fields('key', record.key),
    ...fields('value', record.value),
    headers: record.headers.length ? record.headers.map((header) => ({ key: headerName(header), ...fields('value', header.value) })) : undefined,
  });
  // Large integers are strings here, so the numbers are written as they are.
  const timestamp = isDate ? `"${time.toISOString()}"` : (record.timestamp < 0 ? null : record.timestamp);
  return `{"topic":${JSON.stringify(topic)},"partition":${record.partition},"offset":${record.offset},"timestamp":${timestamp},${rest.slice(1)}\n`;
}
