'use strict';
// kafkajs. It has no codecs of its own but gzip, and reads through groups alone.

const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const kafkajs = require('kafkajs');
const zstd = require('@mongodb-js/zstd');
const login = require('./login');

const { CompressionTypes, CompressionCodecs, ConfigResourceTypes } = kafkajs;
const LZ4 = require('kafkajs-lz4');

CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy');
CompressionCodecs[CompressionTypes.LZ4] = new LZ4().codec;
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: (encoder) => zstd.compress(encoder.buffer),
  decompress: (buffer) => zstd.decompress(buffer),
});

const codecs = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP, snappy: CompressionTypes.Snappy, lz4: CompressionTypes.LZ4, zstd: CompressionTypes.ZSTD };
const ackCounts = { 0: 0, 1: 1, all: -1 };

class Client {
  constructor(bootstrap) {
    this.bootstrap = bootstrap;
    this.kafka = this.connection(bootstrap.split(','));
    this.admin = this.kafka.admin();
  }

  connection(brokers) {
    return new kafkajs.Kafka({ brokers, ...login.kafkajs, logLevel: kafkajs.logLevel.ERROR });
  }

  /** Waiting for leaders is left to the cases: it fails when the broker asked does not know the topic yet. */
  whenCreating = { waitForLeaders: false };

  open() {
    return this.admin.connect();
  }

  close() {
    return this.admin.disconnect();
  }

  /** The protocol's code, which errors about several things carry within. */
  code(error) {
    const [inner] = error.errors ?? error.groups?.map((g) => g.error) ?? [error.cause];
    return (inner && this.code(inner)) ?? error.code;
  }

  async producer(options) {
    const producer = new this.constructor.Producer(this.kafka, options);
    await producer.client.connect();
    return producer;
  }

  async consumer(options) {
    const consumer = new this.constructor.Consumer(this.kafka, options);
    await consumer.client.connect();
    return consumer;
  }

  async create(topic, numPartitions, config) {
    const configEntries = Object.entries(config).map(([name, value]) => ({ name, value }));
    const made = await this.admin.createTopics({ topics: [{ topic, numPartitions, replicationFactor: 1, configEntries }], ...this.whenCreating });
    if (!made) throw Object.assign(new Error(`${topic} exists`), { code: 36 });
  }

  async delete(topic) {
    await this.admin.deleteTopics({ topics: [topic] });
  }

  async topics() {
    const { topics } = await this.admin.fetchTopicMetadata();
    return new Map(topics.map((t) => [t.name, t.partitions.length]));
  }

  async grow(topic, count) {
    await this.admin.createPartitions({ topicPartitions: [{ topic, count }] });
  }

  async config(kind, name) {
    const { resources } = await this.admin.describeConfigs({ resources: [{ type: ConfigResourceTypes[kind.toUpperCase()], name }] });
    return new Map(resources[0].configEntries.map((e) => [e.configName, e.configValue]));
  }

  async configure(topic, config) {
    const configEntries = Object.entries(config).map(([name, value]) => ({ name, value }));
    await this.admin.alterConfigs({ resources: [{ type: ConfigResourceTypes.TOPIC, name: topic, configEntries }] });
  }

  async deleteRecords(topic, partition, below) {
    await this.admin.deleteTopicRecords({ topic, partitions: [{ partition, offset: String(below) }] });
  }

  async groups() {
    return (await this.admin.listGroups()).groups.map((g) => g.groupId);
  }

  async group(name) {
    const { groups } = await this.admin.describeGroups([name]);
    return [groups[0].state, groups[0].members.length];
  }

  async deleteGroup(name) {
    await this.admin.deleteGroups([name]);
  }

  /** The offsets that a group has committed, by partition. */
  async groupOffsets(groupId, topic) {
    const [found] = await this.admin.fetchOffsets({ groupId, topics: [topic] });
    const places = (found?.partitions ?? []).sort((a, b) => a.partition - b.partition);
    return places.map((p) => Number(p.offset)).filter((o) => o >= 0);
  }

  async cluster() {
    return (await this.admin.describeCluster()).brokers.map((b) => [b.nodeId, `${b.host}:${b.port}`]);
  }

  async offsetAt(topic, partition, ms) {
    const found = await this.admin.fetchTopicOffsetsByTimestamp(topic, ms);
    return Number(found.find((p) => p.partition === partition).offset);
  }

  async span(topic, partition) {
    const found = (await this.admin.fetchTopicOffsets(topic)).find((p) => p.partition === partition);
    return [Number(found.low), Number(found.high)];
  }
}

class Producer {
  constructor(kafka, { codec = 'none', acks = 'all', idempotent = false, transactional }) {
    this.options = { acks: ackCounts[acks], compression: codecs[codec] };
    this.client = kafka.producer({ idempotent: idempotent || Boolean(transactional), transactionalId: transactional, maxInFlightRequests: transactional && 1 });
  }

  async send(topic, records) {
    const messages = records.map(({ value, key, headers = [], timestamp, partition }) => ({ value, key, headers: toObject(headers), timestamp: timestamp && String(timestamp), partition }));
    await (this.transaction ?? this.client).send({ topic, messages, ...this.options });
  }

  async begin() {
    this.transaction = await this.client.transaction();
  }

  async commit() {
    await this.transaction.commit();
  }

  async abort() {
    await this.transaction.abort();
  }

  async offsets(consumer, topic, partition, offset) {
    await this.transaction.sendOffsets({ consumerGroupId: consumer.group, topics: [{ topic, partitions: [{ partition, offset: String(offset) }] }] });
  }

  close() {
    return this.client.disconnect();
  }
}

/** Headers of equal names are an array under that name. */
function toObject(headers) {
  const o = {};
  for (const [name, value] of headers) (o[name] ??= []).push(value);
  return o;
}

/** Keeps what the client hands over until somebody polls. */
class Consumer {
  constructor(kafka, { group = randomUUID(), ...options }) {
    this.group = group;
    this.records = [];
    this.positions = new Map();
    this.client = this.connection(kafka, options);
  }

  connection(kafka, { committed = false, ...unknown }) {
    assert.deepEqual(unknown, {}, 'the client has no such options');
    const client = kafka.consumer({ groupId: this.group, readUncommitted: !committed, heartbeatInterval: 500, maxWaitTimeInMs: 100 });
    this.assigned = [];
    client.on(client.events.GROUP_JOIN, (e) => {
      this.assigned = Object.values(e.payload.memberAssignment).flat();
    });
    client.on(client.events.REBALANCING, () => {
      this.assigned = [];
    });
    return client;
  }

  async subscribe(topic) {
    await this.client.subscribe({ topic, fromBeginning: true });
    await this.client.run({ autoCommit: false, eachMessage: (m) => this.take(m) });
  }

  async take({ partition, message: { value, key, headers, timestamp, offset } }) {
    const pairs = Object.entries(headers ?? {}).flatMap(([k, v]) => [v].flat().map((one) => [k, one]));
    this.records.push({ value, key, headers: pairs, timestamp: Number(timestamp), partition, offset: Number(offset) });
  }

  seek(topic, partition, offset) {
    this.records = [];
    this.client.seek({ topic, partition, offset: String(offset) });
  }

  async poll() {
    if (this.records.length === 0) await sleep(50);
    const records = this.records.splice(0);
    for (const r of records) this.positions.set(r.partition, r.offset + 1);
    return records;
  }

  partitions() {
    return [...this.assigned].sort();
  }

  /**
   * Commits only the partitions that the member still has. Confluent's client returns before the broker has answered, so the old
   * position in a partition that has changed hands could overwrite what the new owner commits next.
   */
  async commit() {
    const owned = [...this.positions].filter(([partition]) => this.partitions().includes(partition));
    const places = owned.map(([partition, offset]) => ({ topic: this.group, partition, offset: String(offset) }));
    await this.client.commitOffsets(places);
  }

  close() {
    return this.client.disconnect();
  }
}

Client.Producer = Producer;
Client.Consumer = Consumer;

module.exports = { Client, Producer, Consumer };
