// Lets the user say where records go. The broker looks for each key's partition, and refuses to guess.
import { h } from '../dom.js';
import { input, select } from '../widgets.js';

const fallbacks = [
  ['ask', 'Ask me'], ['java', 'As Java’s producer'], ['librdkafka', 'As librdkafka (Python, .NET, kcat)'], ['sarama', 'As Sarama'],
];

/** What the user has last chosen for each topic, until the console is loaded again. */
const choices = new Map();

/** @type {(topic: string) => string} */
export const lastFallback = (topic) => choices.get(topic) ?? 'ask';

/** @type {(topic: string, more?: string[][]) => HTMLElement} */
export const partitionFields = (topic, more = []) => h('div.halves',
  input('Partition', 'partition', { type: 'number', min: 0, placeholder: 'where the key is' }),
  select('If that is unclear', 'ifUnclear', [...fallbacks, ...more], lastFallback(topic)));

/** @type {(topic: string, values: Object<string, string>) => {partition?: number, ifUnclear: string}} */
export function partitionChoice(topic, { partition, ifUnclear }) {
  choices.set(topic, ifUnclear);
  return { partition: partition ? Number(partition) : undefined, ifUnclear };
}
