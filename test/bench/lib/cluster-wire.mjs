// A minimal cluster client with one connection per node. It retries every few milliseconds without backoff, so a
// measurement shows the cluster's recovery time and not a client's.
import { CreateTopics, DescribeQuorum, Metadata, Produce, decodeResponse } from '@trunkline/kafka-protocol';
import { RawConnection, batchOf, frameOf, produceFrame } from './kafka-wire.mjs';
import { nowMs } from './measure.mjs';

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** The default polling interval. */
const POLL_INTERVAL_MS = 5;
/** How long to wait for the cluster to reach an expected state. */
const WAIT_TIMEOUT_MS = 90_000;
const REQUEST_TIMEOUT_MS = 5_000;

const PRODUCE_VERSION = 9;
const NONE = 0;
const TOPIC_ALREADY_EXISTS = 36;
const METADATA_TOPIC = '__cluster_metadata';

/** One connection to a node. Responses arrive in request order. */
export class NodeConnection {
  #waiting = [];

  static async open(port) {
    const connection = new NodeConnection();
    connection.raw = await RawConnection.connect(port, (frame) => connection.#waiting.shift()?.resolve(frame));
    connection.raw.socket.once('close', () => connection.#fail(new Error('the connection was closed')));
    return connection;
  }

  get isOpen() {
    return !this.raw.socket.destroyed;
  }

  /** Sends an encoded frame and resolves with the response bytes. Closes the connection after `ms` without one. */
  send(frame, ms = REQUEST_TIMEOUT_MS) {
    if (!this.isOpen) return Promise.reject(new Error('the connection is closed'));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#fail(new Error(`no response within ${ms} ms`));
        this.close();
      }, ms);
      const settled = (settle) => (value) => {
        clearTimeout(timer);
        settle(value);
      };
      this.#waiting.push({ resolve: settled(resolve), reject: settled(reject) });
      this.raw.send(frame);
    });
  }

  async request(api, version, body, ms) {
    return decodeResponse(api, version, await this.send(frameOf(api, version, body), ms)).body;
  }

  close() {
    this.raw.close();
  }

  #fail(reason) {
    for (const { reject } of this.#waiting.splice(0)) reject(reason);
  }
}

/** Sends cluster-wide requests to whichever node responds. */
export class ClusterClient {
  #connections = new Map();
  #nextNode = 0;

  constructor(nodes) {
    this.nodes = nodes;
  }

  /** Returns the connection to a node, opening it if necessary. */
  async connection(id) {
    let connection = this.#connections.get(id);
    if (connection?.isOpen) return connection;
    connection = await NodeConnection.open(this.nodes.port(id));
    this.#connections.get(id)?.close();
    this.#connections.set(id, connection);
    return connection;
  }

  /** Tries the running nodes round-robin until `accept(response)` is not undefined, and returns that value. */
  async request(
    api,
    version,
    body,
    accept,
    { ms = REQUEST_TIMEOUT_MS, waitMs = WAIT_TIMEOUT_MS, everyMs = POLL_INTERVAL_MS } = {},
  ) {
    const untilMs = nowMs() + waitMs;
    let lastFailure = 'no node is running';
    while (nowMs() < untilMs) {
      const ids = [...this.nodes.running];
      const id = ids[this.#nextNode++ % ids.length];
      try {
        if (id !== undefined) {
          const response = await (await this.connection(id)).request(api, version, body, ms);
          const accepted = accept(response);
          if (accepted !== undefined) return accepted;
          lastFailure = `the last response was ${summarize(response)}`;
        }
      } catch (reason) {
        lastFailure = reason.message;
      }
      await sleep(everyMs);
    }
    throw new Error(`${api.name} did not return the expected result within ${waitMs} ms: ${lastFailure}`);
  }

  /** Returns each partition's leader, leader epoch and ISR, as soon as a node reports metadata that `accept` allows. */
  topic(name, accept = () => true, options = {}) {
    const body = { topics: [{ name }], allowAutoTopicCreation: false };
    const read = ({ brokers, topics }) => {
      const [topic] = topics;
      if (topic?.errorCode !== NONE) return undefined;
      const partitions = topic.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex);
      return accept(partitions, brokers) ? partitions : undefined;
    };
    return this.request(Metadata, 9, body, read, options);
  }

  /** Waits until every broker is registered and every replica of the topic is in sync. */
  waitUntilInSync(name, options = {}) {
    const isInSync = (partitions, brokers) =>
      brokers.length === this.nodes.ids.length &&
      partitions.every(({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length);
    return this.topic(name, isInSync, { everyMs: 50, ...options });
  }

  /** Returns the active controller and the quorum epoch. */
  quorum() {
    const body = { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] };
    return this.request(DescribeQuorum, 2, body, ({ errorCode, topics }) => {
      const found = errorCode === NONE ? topics[0]?.partitions[0] : undefined;
      if (found?.errorCode !== NONE || found.leaderId < 0) return undefined;
      return { leaderId: found.leaderId, epoch: found.leaderEpoch };
    });
  }

  /** Creates a topic whose partition i is led by the first broker in `assignments[i]`. Retries until it succeeds. */
  async createTopic(name, assignments, { configs: more, ...options } = {}) {
    const replicas = assignments.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
    const counts = { numPartitions: -1, replicationFactor: -1 };
    const configs = Object.entries({ 'min.insync.replicas': '2', ...more }).map(([key, value]) => ({
      name: key,
      value,
    }));
    const body = { topics: [{ name, ...counts, assignments: replicas, configs }], timeoutMs: 10_000 };
    const isCreated = ({ topics }) => [NONE, TOPIC_ALREADY_EXISTS].includes(topics[0].errorCode) || undefined;
    await this.request(CreateTopics, 5, body, isCreated, { ms: 12_000, ...options });
  }

  close() {
    for (const connection of this.#connections.values()) connection.close();
  }
}

const summarize = (response) =>
  JSON.stringify(response, (_, value) => (typeof value === 'bigint' ? `${value}` : value)).slice(0, 500);

/**
 * Sends records to one partition with acks=all, one at a time. After an error or a disconnect it looks up the leader
 * again without backoff.
 */
export class SequentialProducer {
  /** The time and the node of each acknowledgement. */
  acks = [];
  /** Disconnects, error responses and leader lookups. */
  events = [];
  #frame;
  #client;
  #stopped = false;
  #running;

  constructor(nodes, topic, partition) {
    // Use separate connections, so that other requests cannot delay these responses.
    this.#client = new ClusterClient(nodes);
    this.topic = topic;
    this.partition = partition;
    this.#frame = produceFrame(topic, partition, batchOf(1, 100));
  }

  start() {
    this.#running = this.#run();
  }

  async stop() {
    this.#stopped = true;
    this.#client.close();
    await this.#running;
  }

  /** Resolves with the first acknowledgement since `sinceMs` that matches `predicate`. */
  async acknowledged(predicate, sinceMs = nowMs(), waitMs = WAIT_TIMEOUT_MS) {
    const untilMs = nowMs() + waitMs;
    for (let seen = 0; nowMs() < untilMs;) {
      for (; seen < this.acks.length; seen++) {
        const ack = this.acks[seen];
        if (ack.atMs >= sinceMs && predicate(ack)) return ack;
      }
      await sleep(2);
    }
    throw new Error(
      `nothing was acknowledged within ${waitMs} ms; ${this.events
        .slice(-5)
        .map(({ description }) => description)
        .join('; ')}`,
    );
  }

  #recordEvent(description, leader) {
    this.events.push({ atMs: nowMs(), description, leader });
  }

  async #run() {
    let leader = -1;
    while (!this.#stopped) {
      try {
        if (leader < 0) leader = await this.#findLeader();
        const connection = await this.#client.connection(leader);
        const { responses } = decodeResponse(Produce, PRODUCE_VERSION, await connection.send(this.#frame, 35_000)).body;
        const { errorCode } = responses[0].partitionResponses[0];
        if (errorCode === NONE) {
          this.acks.push({ atMs: nowMs(), node: leader });
          continue;
        }
        this.#recordEvent(`node ${leader} returned error ${errorCode}`);
      } catch (reason) {
        if (this.#stopped) return;
        this.#recordEvent(`node ${leader}: ${reason.code ?? reason.message}`);
      }
      leader = -1;
      await sleep(POLL_INTERVAL_MS);
    }
  }

  /** Looks up the partition's leader on a running node. */
  async #findLeader() {
    const leaderOf = (partitions) => partitions[this.partition].leaderId >= 0;
    const partitions = await this.#client.topic(this.topic, leaderOf, { ms: 1_000 });
    const { leaderId, leaderEpoch } = partitions[this.partition];
    this.#recordEvent(`leader ${leaderId} in epoch ${leaderEpoch}`, leaderId);
    return leaderId;
  }
}
