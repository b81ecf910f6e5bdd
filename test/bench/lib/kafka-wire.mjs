// A raw Kafka connection for benchmarks. Frames are encoded once and resent with a new correlation id, and responses
// are decoded only on demand, so the results measure the broker and not a client.
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { concatBytes } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { CreateTopics, Fetch, ListOffsets, Produce, decodeResponse, encodeRequest } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';

const CORRELATION_ID_OFFSET = 8;
const LEADER_TIMEOUT_MS = 30_000;

/** Encodes a request as a frame that can be sent repeatedly. */
export function frameOf(api, version, body) {
  const chunks = encodeRequest(api, version, { correlationId: 0, clientId: 'bench' }, body);
  return Buffer.from(concatBytes(chunks));
}

/** A batch of `count` records of `size` bytes. */
export function batchOf(count, size) {
  const value = new Uint8Array(size).fill(65);
  return buildBatch(
    Array.from({ length: count }, () => ({ value, timestampMs: Date.now() })),
    { crc32c },
  );
}

export function produceFrame(topic, partition, records) {
  const partitionData = [{ index: partition, records }];
  return frameOf(Produce, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name: topic, partitionData }],
  });
}

export function fetchFrame(topic, partition, offset, maxWaitMs, partitionMaxBytes = 1 << 20) {
  const partitions = [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes }];
  return frameOf(Fetch, 12, { maxWaitMs, minBytes: 1, maxBytes: 50 << 20, topics: [{ topic, partitions }] });
}

/** One connection. `onResponse(frame)` gets each response without its size prefix. Writes of one tick are batched. */
export class RawConnection {
  /** The chunks of an incomplete frame and their total size. They are concatenated once, when the frame is complete. */
  #chunks = [];
  #bytes = 0;
  #corked = false;

  static connect(port, onResponse) {
    return new Promise((resolve, reject) => {
      const socket = net.connect({ port, host: '127.0.0.1', noDelay: true }, () =>
        resolve(new RawConnection(socket, onResponse)),
      );
      socket.once('error', reject);
    });
  }

  constructor(socket, onResponse) {
    this.socket = socket;
    this.onResponse = onResponse;
    this.correlation = 0;
    socket.on('data', (bytes) => this.#splitFrames(bytes));
    socket.on('error', () => {});
  }

  /** Sends a frame. The caller must not modify it until it has been written. */
  send(frame) {
    if (!this.#corked) {
      this.#corked = true;
      this.socket.cork();
      process.nextTick(() => {
        this.#corked = false;
        this.socket.uncork();
      });
    }
    frame.writeInt32BE(this.correlation++ & 0x7fffffff, CORRELATION_ID_OFFSET);
    this.socket.write(frame);
  }

  #splitFrames(bytes) {
    this.#chunks.push(bytes);
    this.#bytes += bytes.length;
    if (this.#chunks.length > 1 && this.#chunks[0].length >= 4 && this.#bytes < 4 + this.#chunks[0].readInt32BE(0))
      return;
    let all = this.#chunks.length === 1 ? bytes : Buffer.concat(this.#chunks, this.#bytes);
    while (all.length >= 4) {
      const end = 4 + all.readInt32BE(0);
      if (all.length < end) break;
      this.onResponse(all.subarray(4, end));
      all = all.subarray(end);
    }
    this.#chunks = all.length > 0 ? [all] : [];
    this.#bytes = all.length;
  }

  close() {
    this.socket.destroy();
  }
}

/** Sends one request on a new connection and resolves with the decoded response. */
export async function request(port, api, version, body) {
  let resolveResponse;
  const response = new Promise((resolve) => (resolveResponse = resolve));
  const raw = await RawConnection.connect(port, (frame) => resolveResponse(decodeResponse(api, version, frame).body));
  raw.send(frameOf(api, version, body));
  const decoded = await response;
  raw.close();
  return decoded;
}

/** Creates a topic, and throws if the broker rejects it. */
export async function createTopic(port, name, { partitions = 1, configs = {} } = {}) {
  const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
  const topics = [{ name, numPartitions: partitions, replicationFactor: 1, assignments: [], configs: entries }];
  const { topics: created } = await request(port, CreateTopics, 5, { topics, timeoutMs: 30_000 });
  if (created[0].errorCode !== 0)
    throw new Error(`CreateTopics ${name}: error ${created[0].errorCode} ${created[0].errorMessage}`);
}

/** Waits until each partition is served at its port in `leaders`. Metadata names a leader before it has opened the log. */
export async function waitForLeaders(name, leaders) {
  const untilMs = performance.now() + LEADER_TIMEOUT_MS;
  for (const [partitionIndex, port] of leaders.entries()) {
    const body = { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex, timestamp: -1n }] }] };
    while ((await request(port, ListOffsets, 6, body)).topics[0].partitions[0].errorCode !== 0) {
      if (performance.now() > untilMs) throw new Error(`${name}-${partitionIndex} is not served on port ${port}`);
      await sleep(20);
    }
  }
}

/** Returns the records of a Fetch response for one partition. */
export function fetchedRecords(frame) {
  const { responses } = decodeResponse(Fetch, 12, frame).body;
  const { records, errorCode } = responses[0]?.partitions[0] ?? { records: null, errorCode: 0 };
  if (errorCode !== 0) throw new Error(`Fetch: error ${errorCode}`);
  return records;
}
