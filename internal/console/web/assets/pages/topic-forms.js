import { post, postRecords, request, session, url } from '../api.js';
import { encodeText } from '../data.js';
import { ask, confirmRisks } from '../dialog.js';
import { h } from '../dom.js';
import { sentence } from '../format.js';
import { href } from '../route.js';
import { checkbox, input, notice, pairs, select, textarea } from '../widgets.js';
import { partitionChoice, partitionFields } from './partition-choice.js';

const optionalNumber = (text) => (text === '' ? undefined : Number(text));

export function createTopic() {
  const amount = { type: 'number', min: 1, placeholder: 'default' };
  ask('Create a topic', [
    input('Name', 'name', { required: true }),
    input('Partitions', 'partitions', amount),
    input('Replicas', 'replicas', amount),
    select('Cleanup policy', 'policy', ['', 'delete', 'compact', 'compact,delete'].map((p) => [p, p || 'default'])),
  ], 'Create', async (values) => {
    const name = values.name.trim();
    await post('topic/create', name, {
      partitions: optionalNumber(values.partitions),
      replicationFactor: optionalNumber(values.replicas),
      configs: { 'cleanup.policy': values.policy || undefined },
    });
    location.assign(href('topic', { name }));
    return `Created ${name}.`;
  });
}

/**
 * Makes a change at once, or after another question if it would harm the topic's keys.
 * @param {string} path
 * @param {string} topic
 * @param {object} change
 * @param {string} done the message for the user
 * @returns {Promise<string | undefined>}
 */
async function changeTopic(path, topic, change, done) {
  const { risks } = await post('topic/risks', topic, change);
  return confirmRisks(topic, risks, () => post(path, topic, change).then(() => done));
}

export function addPartitions({ topic, partitions }) {
  ask(`Add partitions to ${topic}`, [
    h('p', 'Keys will map to other partitions than before, and partitions cannot be removed again.'),
    input('New total', 'total', { type: 'number', required: true, min: partitions + 1, value: partitions + 1 }),
  ], 'Add', ({ total }) => changeTopic('topic/partitions', topic, { partitions: Number(total) }, `${topic} has ${total} partitions now.`));
}

export function editSetting(topic, { key, value, documentation }) {
  ask(key, [
    h('p.muted', documentation),
    input('Value', 'value', { value }),
    checkbox('Use the broker’s default instead', { name: 'inherit' }),
  ], 'Save', (values) => changeTopic('topic/config', topic, { key, value: values.inherit ? null : values.value }, `Saved ${key}.`));
}

/**
 * Offers subjects for the key or the value, and preselects the topic's own.
 * @param {string} topic
 * @param {'Key' | 'Value'} label
 * @param {string[]} subjects
 * @returns {HTMLElement | false}
 */
export function schemaFields(topic, label, subjects) {
  const part = label.toLowerCase();
  const offered = subjects.filter((s) => !s.endsWith(part === 'key' ? '-value' : '-key'));
  return offered.length > 0 && h('div.halves',
    select(`${label} schema`, `${part}Subject`, [['', 'None: take the text as it is'], ...offered.map((s) => [s, s])], `${topic}-${part}`),
    input('Message type, for Protobuf', `${part}Message`, { placeholder: 'the first' }));
}

/** @type {(subject?: string, message?: string) => object | undefined} */
export const schemaChoice = (subject, message) => (subject ? { subject, message: message.trim() } : undefined);

/** @type {(name: string) => Promise<{subjects?: string[], error?: Error}>} */
export const subjectsOf = async (name) => (session.schemas ? request(url('topic/subjects', { name })).catch((error) => ({ error })) : {});

export async function produce({ topic }) {
  const { subjects = [], error } = await subjectsOf(topic);
  ask(`Produce to ${topic}`, [
    error && notice('warn', `The topic’s schemas are unknown, so the text would be sent as it is: ${error.message}`),
    input('Key', 'key', { placeholder: 'null' }),
    schemaFields(topic, 'Key', subjects),
    textarea('Value', 'value', 6),
    schemaFields(topic, 'Value', subjects),
    subjects.length > 0 && h('p.muted', 'With a schema, write JSON. It is encoded with the subject’s latest version.'),
    checkbox('Send a tombstone instead', { name: 'tombstone' }),
    textarea('Headers, one name=text per line', 'headers', 2),
    partitionFields(topic),
  ], 'Send', (values) => send(topic, {
    ...partitionChoice(topic, values),
    key: values.key ? encodeText(values.key) : null,
    value: values.tombstone ? null : encodeText(values.value),
    keySchema: schemaChoice(values.keySubject, values.keyMessage),
    valueSchema: schemaChoice(values.valueSubject, values.valueMessage),
    headers: pairs(values.headers, 'header').map(([key, text]) => ({ key, value: encodeText(text) })),
  }));
}

/** Writes a record whose bytes are in Base64, and returns a message for the user. */
async function send(topic, record) {
  const { partition, offset } = await postRecords('topic/produce', topic, record);
  return `Written to partition ${partition} at offset ${offset}.`;
}
