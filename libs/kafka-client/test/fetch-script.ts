import type { Uuid } from '@trunkline/kernel';
import { type NewRecord, buildBatch } from '@trunkline/kafka-records';
import { type Encodable, Fetch, decodeBody, encodeBody, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerNode, ClusterImage, TopicImage } from '../src/cluster/cluster.js';
import { KafkaError, type KafkaErrorName } from '../src/error.js';
import { FetchMachine, type FetchWork } from '../src/consumer/fetch/fetch-machine.js';
import { type FetcherOptions, fetcherSettings } from '../src/consumer/fetcher-options.js';
import { type LeaderFetch, fetchBody } from '../src/consumer/fetch/leader-fetches.js';
import type { BoundsLookup, Validation } from '../src/consumer/fetch/offset-validator.js';

type FetchBody = Encodable<(typeof Fetch)['response']>;
export type PartitionBody = FetchBody['responses'][number]['partitions'][number];

export interface ScriptedPartition {
  readonly leader: number;
  readonly epoch: number;
}

/** Builds a batch of `count` records from an offset, with a valid checksum. */
export function batchAt(
  offset: number,
  count: number,
  options: Partial<Parameters<typeof buildBatch>[1]> = {},
): Uint8Array {
  const records: NewRecord[] = [];
  for (let index = 0; index < count; index++) records.push({ value: new TextEncoder().encode(`v${offset + index}`) });
  return buildBatch(records, { crc32c: () => 7, baseOffset: offset, leaderEpoch: 1, ...options });
}

/** Topic `t` with one partition and with two, all led by node 1. */
export const ONE = { t: { partitions: [{ leader: 1, epoch: 1 }] } };
export const TWO = {
  t: {
    partitions: [
      { leader: 1, epoch: 1 },
      { leader: 1, epoch: 1 },
    ],
  },
};

/** Drives a fetch machine and records a transcript. Inputs are prefixed with `>`. */
export class FetchScript {
  readonly lines: string[] = [];
  readonly machine: FetchMachine;
  nowMs = 0;
  readonly #options: FetcherOptions;
  #image: ClusterImage = imageOf({});
  readonly #fetches: LeaderFetch[] = [];
  readonly #validations: Validation[] = [];
  readonly #lookups: BoundsLookup[] = [];

  constructor(options: FetcherOptions = {}) {
    this.#options = options;
    this.machine = new FetchMachine('fetch-1', fetcherSettings(options), {
      parsing: { crc32c: () => 7, codecs: undefined, decompressedBytesMax: 1000 },
      delayMs: (failures) => failures * 100,
    });
  }

  get transcript(): string {
    return this.lines.join('\n');
  }

  /** Sets the metadata: for each topic name, the first letter of its ID and its partitions. */
  image(
    topics: Readonly<Record<string, { readonly id?: string; readonly partitions: readonly ScriptedPartition[] }>>,
  ): this {
    this.#image = imageOf(topics);
    const text = Object.entries(topics).map(([name, { partitions }]) => {
      return `${name}${partitions.map(({ leader, epoch }) => ` n${leader}e${epoch}`).join('')}`;
    });
    this.#log(`> image ${text.join('; ')}`);
    this.machine.image(this.#image);
    return this.#work();
  }

  add(topic: string, partition: number, offset: number, epoch = -1): this {
    this.#log(`> add ${topic}/${partition} at ${offset}${epoch < 0 ? '' : ` epoch ${epoch}`}`);
    this.machine.add(topic, partition, offset, epoch, this.#image);
    return this;
  }

  do(what: string, act: (machine: FetchMachine) => void): this {
    this.#log(`> ${what}`);
    act(this.machine);
    return this.#work();
  }

  work(): this {
    return this.#work();
  }

  wait(ms: number): this {
    this.nowMs += ms;
    this.#log(`> ${ms} ms later`);
    return this.#work();
  }

  /** Responds to the oldest fetch on a connection. Topics are keyed by name and partitions by index. */
  respond(
    connection: string,
    topics: Readonly<Record<string, Readonly<Record<number, Partial<PartitionBody>>>>>,
    more: Partial<FetchBody> & { readonly version?: number } = {},
  ): this {
    const { version = 18, ...body } = more;
    const fetch = this.#take(connection);
    const { sessionEpoch, sessionId } = fetch.step;
    const session = sessionEpoch === 0 ? 500 : Math.max(0, sessionId);
    const responses = Object.entries(topics).map(([topic, partitions]) => ({
      topic,
      topicId: this.#image.topics.get(topic)?.topicId ?? ('unknownUnknownUnknownA' as Uuid),
      partitions: Object.entries(partitions).map(([index, partition]) => ({
        partitionIndex: Number(index),
        errorCode: 0,
        highWatermark: 100,
        lastStableOffset: 90,
        logStartOffset: 0,
        abortedTransactions: null,
        records: null,
        ...partition,
      })),
    }));
    const full = { throttleTimeMs: 0, errorCode: 0, sessionId: session, responses, ...body };
    this.#log(`> ${connection} returns ${describeResponse(full)}`);
    // Round-trip through the codec, like a real response.
    const bytes = encodeBody(Fetch.response, version, full);
    const decoded = decodeBody(Fetch.response, version, concat(bytes));
    this.machine.onResponse(fetch, version, decoded, this.nowMs);
    return this.#work();
  }

  fail(connection: string, code: KafkaErrorName): this {
    this.#log(`> ${connection} fails: ${code}`);
    this.machine.failed(this.#take(connection), new KafkaError(code, 'scripted'), this.nowMs);
    return this.#work();
  }

  /** Responds to the oldest validation, with the same result for all of its positions. */
  epochEnds(end: { readonly leaderEpoch: number; readonly endOffset: number } | KafkaErrorName): this {
    this.#log(`> ${typeof end === 'string' ? end : `epoch ${end.leaderEpoch} ends at ${end.endOffset}`}`);
    const { positions } = this.#validations.shift()!;
    const text =
      typeof end === 'string'
        ? new KafkaError(end, 'scripted')
        : { errorCode: 0, leaderEpoch: end.leaderEpoch, endOffset: BigInt(end.endOffset) };
    for (const position of positions) this.machine.validated(position, text, this.nowMs);
    return this.#work();
  }

  bounds(startOffset: number, endOffset: number): this {
    this.#log(`> the log is ${startOffset} to ${endOffset}`);
    this.machine.onBounds(this.#lookups.shift()!, { startOffset, endOffset }, this.nowMs);
    return this.#work();
  }

  #take(connection: string): LeaderFetch {
    const index = this.#fetches.findIndex((fetch) => fetch.connection === `fetch-1.${connection}`);
    const [fetch] = this.#fetches.splice(index, 1);
    if (index < 0 || fetch === undefined) throw new Error(`no fetch on connection ${connection}`);
    return fetch;
  }

  #work(): this {
    this.#events();
    const work = this.machine.work(this.nowMs);
    this.#fetches.push(...work.fetches);
    this.#validations.push(...work.validations);
    this.#lookups.push(...work.lookups);
    this.#describe(work);
    return this;
  }

  #events(): void {
    for (const event of this.machine.takeEvents()) {
      const name = `${event.state.topic}/${event.state.partition}`;
      switch (event.kind) {
        case 'records': {
          const offsets = event.fetched.batches.flatMap((batch) => [...batch.records()].map(({ offset }) => offset));
          this.#log(`  ${name} has ${offsets.join(' ') || 'nothing'}, next ${event.fetched.nextOffset}`);
          break;
        }
        case 'failed':
          this.#log(`  ${name} fails: ${event.error.message}`);
          break;
        case 'moved':
          this.#log(`  ${name} moves from ${event.from} to ${event.to}: ${event.reason}`);
          break;
        case 'leader':
          this.#log(
            `  ${name} is led by n${event.leader.nodeId}e${event.leader.epoch}${event.node ? ` at ${event.node.host}` : ''}`,
          );
          break;
        case 'invalidateLeader':
          this.#log(`  ${name} leader invalidated`);
          break;
      }
    }
  }

  #describe({ closes, fetches, validations, lookups, leaderless, wakeAtMs }: FetchWork): void {
    const settings = fetcherSettings(this.#options);
    for (const connection of closes) this.#log(`  close ${connection.replace('fetch-1.', '')}`);
    for (const fetch of fetches) {
      const { sessionId, sessionEpoch } = fetch.step;
      const body = fetchBody(fetch, settings);
      const changed = body.topics.flatMap(({ topic, partitions }) =>
        partitions.map(({ partition, fetchOffset }) => `${topic}/${partition}@${fetchOffset}`),
      );
      const forgotten = (body.forgottenTopicsData ?? []).flatMap(({ topic, partitions }) =>
        partitions.map((p) => `${topic}/${p}`),
      );
      const connection = fetch.connection.replace('fetch-1.', '');
      const session = `session ${sessionId}:${sessionEpoch}`;
      const forget = forgotten.length > 0 ? ` forget ${forgotten.join(' ')}` : '';
      this.#log(`  ${connection} ${session} wait ${fetch.waitMs}: ${changed.join(' ') || 'unchanged'}${forget}`);
    }
    for (const { nodeId, positions } of validations) {
      const names = positions.map(({ state, leaderEpoch }) => {
        return `${state.topic}/${state.partition}@${state.offset} epoch ${state.offsetEpoch} in ${leaderEpoch}`;
      });
      this.#log(`  n${nodeId} validates ${names.join(', ')}`);
    }
    for (const { state } of lookups) this.#log(`  bounds of ${state.topic}/${state.partition}?`);
    if (leaderless.length > 0) this.#log(`  who leads ${leaderless.join(' ')}?`);
    if (wakeAtMs !== undefined) this.#log(`  wake at ${wakeAtMs}`);
  }

  #log(line: string): void {
    this.lines.push(line);
  }
}

function describeResponse(body: FetchBody): string {
  if ((body.errorCode ?? 0) !== 0) return nameOfCode(body.errorCode ?? 0);
  const text = body.responses.flatMap(({ topic = '', partitions }) =>
    partitions.map((partition) => `${topic}/${partition.partitionIndex}${describePartition(partition)}`),
  );
  return text.join(' ') || 'nothing';
}

function describePartition({ errorCode: code, records, preferredReadReplica = -1 }: PartitionBody): string {
  if (code !== 0) return ` ${nameOfCode(code)}`;
  if (preferredReadReplica >= 0) return ` prefers n${preferredReadReplica}`;
  return records === null ? '' : ' with records';
}

function nameOfCode(code: number): string {
  return KafkaError.ofCode(code, '')?.code ?? 'NONE';
}

export function code(name: KafkaErrorName): { readonly errorCode: number } {
  return { errorCode: errorCode(name) };
}

function concat(chunks: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(chunks));
}

function imageOf(
  topics: Readonly<Record<string, { readonly id?: string; readonly partitions: readonly ScriptedPartition[] }>>,
): ClusterImage {
  const images = Object.entries(topics).map(([name, { id, partitions }]): TopicImage => {
    return {
      name,
      topicId: (id ?? name[0]!).padEnd(22, 'A') as Uuid,
      isInternal: false,
      partitions: partitions.map(({ leader, epoch }, partition) => {
        return { partition, leader, leaderEpoch: epoch, replicas: [leader], isr: [leader] };
      }),
    };
  });
  const brokers = [1, 2, 3].map((nodeId): [number, BrokerNode] => [
    nodeId,
    { nodeId, host: `n${nodeId}`, port: 9092, rack: undefined },
  ]);
  return {
    clusterId: 'c',
    controllerId: 1,
    brokers: new Map(brokers),
    topics: new Map(images.map((image) => [image.name, image])),
    topicsById: new Map(images.map((image) => [image.topicId, image])),
  };
}
