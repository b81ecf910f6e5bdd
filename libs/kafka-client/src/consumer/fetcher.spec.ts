import { afterEach, describe, expect, it } from '@jest/globals';
import { type Uuid, concatBytes } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import {
  Fetch,
  ListOffsets,
  Metadata,
  OffsetForLeaderEpoch,
  type ResponseOf,
  errorCode,
} from '@trunkline/kafka-protocol';
import { batchAt } from '../../test/fetch-script.js';
import { ScriptedHarness, drainEventLoop } from '../../test/scripted-harness.js';
import type { KafkaCluster } from '../cluster/kafka-cluster.js';
import type { ClientOptions } from '../config.js';
import { KafkaError } from '../error.js';
import { Fetcher } from './fetcher.js';
import type { FetcherOptions } from './fetcher-options.js';

const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid;
type PartitionResult = Partial<ResponseOf<typeof Fetch>['responses'][number]['partitions'][number]>;

const at = (offset: number, count: number): Uint8Array => batchAt(offset, count, { crc32c });

function response(
  results: readonly PartitionResult[],
  over: Partial<ResponseOf<typeof Fetch>> = {},
): ResponseOf<typeof Fetch> {
  const partitions = results.map((one, partitionIndex) => ({
    partitionIndex,
    errorCode: 0,
    highWatermark: 100n,
    lastStableOffset: 100n,
    logStartOffset: 0n,
    abortedTransactions: null,
    records: null,
    ...one,
  }));
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    sessionId: 9,
    responses: [{ topicId: TOPIC_ID, topic: 't', partitions }],
    ...over,
  };
}

/** A fetcher on scripted brokers that logs its sink's calls. Broker 1 leads both partitions of topic t. */
class FetcherHarness {
  readonly harness = new ScriptedHarness();
  readonly cluster: KafkaCluster;
  readonly log: string[] = [];
  readonly errors: KafkaError[] = [];
  readonly fetcher: Fetcher;

  constructor(options: FetcherOptions = {}, client: Partial<ClientOptions> = {}) {
    this.cluster = this.harness.start(2, client);
    this.lead(1, 1);
    this.fetcher = new Fetcher(
      this.cluster,
      { reset: 'none', ...options },
      {
        records: ({ partition, batches, sizeBytes }) => {
          const offsets = batches.flatMap((batch) => [...batch.records()].map(({ offset }) => offset));
          this.log.push(`${partition}: ${offsets.join(' ')}`);
          this.fetcher.drained('t', partition, sizeBytes);
        },
        failed: (_topic, partition, error) => {
          this.log.push(`${partition} fails: ${error.code}`);
          this.errors.push(error);
        },
      },
    );
  }

  lead(leader: number, epoch: number): void {
    const led = { leader, epoch };
    this.harness.brokers.topics = [{ name: 't', topicId: TOPIC_ID, leaders: [led, led] }];
  }

  /** Responds to a broker's fetches in order and then stays silent, as in a long poll. */
  respond(nodeId: number, responses: readonly ResponseOf<typeof Fetch>[]): void {
    const left = [...responses];
    this.harness.broker(nodeId).on(Fetch, () => left.shift() ?? 'silence');
  }

  async run(ms = 100): Promise<void> {
    await drainEventLoop();
    for (let passedMs = 0; passedMs < ms; passedMs += 20) {
      this.harness.clock.advance(20);
      await drainEventLoop();
    }
  }

  count(nodeId: number): number {
    return this.harness.broker(nodeId).count(Fetch);
  }
}

let fixture: FetcherHarness;
afterEach(async () => {
  fixture.fetcher.stop();
  await fixture.harness.end();
});

describe('Fetcher', () => {
  it('delivers records as they arrive and keeps fetching', async () => {
    fixture = new FetcherHarness();
    fixture.respond(1, [response([{ records: at(0, 2) }]), response([{ records: at(2, 1) }])]);
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run();
    expect(fixture.log).toEqual(['0: 0 1', '0: 2']);
    expect(fixture.count(1)).toBe(3);
  });

  it('counts a change of leader as a failure only once it has lasted 10 s', async () => {
    fixture = new FetcherHarness();
    fixture.harness.broker(1).on(Fetch, () => response([{ errorCode: errorCode('NOT_LEADER_OR_FOLLOWER') }]));
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run(9_000);
    expect(fixture.fetcher).toMatchObject({ lastError: { code: 'NOT_LEADER_OR_FOLLOWER' }, failure: undefined });
    await fixture.run(1_500);
    expect(fixture.fetcher.failure?.code).toBe('NOT_LEADER_OR_FOLLOWER');
  });

  it('counts closed connections as a failure only once they have lasted 10 s, however old the fetcher is', async () => {
    fixture = new FetcherHarness();
    await fixture.run(60_000);
    fixture.harness.broker(1).on(Fetch, () => 'hang up');
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run(9_000);
    expect(fixture.fetcher).toMatchObject({ lastError: { code: 'DISCONNECTED' }, failure: undefined });
    await fixture.run(1_500);
    expect(fixture.fetcher.failure?.code).toBe('DISCONNECTED');
  });

  it("counts another error as a failure immediately, also behind another partition's change of leader", async () => {
    fixture = new FetcherHarness();
    const codes = ['FENCED_LEADER_EPOCH', 'KAFKA_STORAGE_ERROR'] as const;
    fixture.respond(1, [response(codes.map((code) => ({ errorCode: errorCode(code) })))]);
    await fixture.cluster.refresh(['t']);
    for (const partition of [0, 1]) fixture.fetcher.add('t', partition, 0);
    await fixture.run();
    expect(fixture.fetcher.failure?.code).toBe('KAFKA_STORAGE_ERROR');
  });

  it('follows a leader hint without a metadata request', async () => {
    fixture = new FetcherHarness();
    const currentLeader = { leaderId: 2, leaderEpoch: 2 };
    const { host, port } = fixture.harness.broker(2);
    const moved = response([{ errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'), currentLeader }], {
      nodeEndpoints: [{ nodeId: 2, host, port, rack: null }],
    });
    fixture.respond(1, [moved]);
    fixture.respond(2, [response([{ records: at(0, 1) }])]);
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run(20);
    const before = fixture.harness.broker(1).count(Metadata) + fixture.harness.broker(2).count(Metadata);
    expect(fixture.log).toEqual(['0: 0']);
    expect(before).toBe(1);
  });

  it('validates its position with a new leader and reports the truncation offset', async () => {
    fixture = new FetcherHarness();
    fixture.respond(1, [
      response([{ records: at(0, 5) }]),
      response([{ errorCode: errorCode('FENCED_LEADER_EPOCH') }]),
    ]);
    for (const nodeId of [1, 2]) {
      fixture.harness.broker(nodeId).on(OffsetForLeaderEpoch, () => ({
        throttleTimeMs: 0,
        topics: [{ topic: 't', partitions: [{ partition: 0, errorCode: 0, leaderEpoch: 1, endOffset: 3n }] }],
      }));
    }
    await fixture.cluster.refresh(['t']);
    fixture.lead(2, 5);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run(2_000);
    expect(fixture.log).toEqual(['0: 0 1 2 3 4', '0 fails: LOG_TRUNCATED']);
    expect(fixture.errors[0]).toMatchObject({ position: 5, divergentOffset: 3, retriable: false });
    expect(fixture.count(2)).toBe(0);
  });

  it('reads from the preferred replica', async () => {
    fixture = new FetcherHarness({ clientRack: 'here' });
    fixture.respond(1, [response([{ preferredReadReplica: 2 }])]);
    fixture.respond(2, [response([{ records: at(0, 1) }])]);
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run();
    expect(fixture.log).toEqual(['0: 0']);
    expect([fixture.count(1), fixture.count(2)]).toEqual([1, 2]);
    expect(fixture.harness.broker(1).heard.find(({ api }) => api === 'Fetch')!.body).toMatchObject({ rackId: 'here' });
  });

  it('stops a partition at a corrupt batch, keeps reading the other, and resumes after a seek', async () => {
    fixture = new FetcherHarness();
    const corrupt = at(2, 1);
    corrupt[corrupt.byteLength - 1]! ^= 1;
    const broken = concatBytes([at(0, 2), corrupt, at(3, 1)]);
    fixture.respond(1, [response([{ records: broken }, { records: at(0, 1) }]), response([{}, { records: at(1, 1) }])]);
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    fixture.fetcher.add('t', 1, 0);
    await fixture.run();
    expect(fixture.log).toEqual(['0: 0 1', '0 fails: CORRUPT_MESSAGE', '1: 0', '1: 1']);
    expect(fixture.errors[0]).toMatchObject({ partition: 0, position: 2, nextOffset: 3 });
    fixture.respond(1, [response([{ records: at(3, 1) }])]);
    fixture.fetcher.seek('t', 0, 3);
    await fixture.run();
    expect(fixture.log.at(-1)).toBe('0: 3');
  });

  it('reports an unresponsive broker in lastError until it recovers', async () => {
    fixture = new FetcherHarness({ requestTimeoutMs: 1_000 });
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run(1_600);
    expect(fixture.fetcher.lastError?.code).toBe('TIMED_OUT');
    fixture.respond(1, [response([{ records: at(0, 1) }])]);
    await fixture.run(3_000);
    expect(fixture.log).toEqual(['0: 0']);
    expect(fixture.fetcher.lastError).toBeUndefined();
  });

  it('stops a partition whose sink throws, while the others continue', async () => {
    fixture = new FetcherHarness();
    const failed: string[] = [];
    const offsets: number[] = [];
    const fetcher = new Fetcher(
      fixture.cluster,
      {},
      {
        records: ({ partition, nextOffset }) => {
          if (partition === 0) throw new Error('sink is full');
          offsets.push(nextOffset);
        },
        failed: (_topic, partition, error) => void failed.push(`${partition} ${error.message}`),
      },
    );
    fixture.respond(1, [
      response([{ records: at(0, 1) }, { records: at(0, 1) }]),
      response([{}, { records: at(1, 1) }]),
    ]);
    await fixture.cluster.refresh(['t']);
    fetcher.add('t', 0, 0);
    fetcher.add('t', 1, 0);
    await fixture.run();
    fetcher.stop();
    expect(failed).toEqual(['0 [MISUSE] topic t/0: the fetch sink threw: sink is full']);
    expect(offsets).toEqual([1, 2]);
  });

  it('fetches by topic name if the cluster has no topic IDs', async () => {
    fixture = new FetcherHarness();
    fixture.harness.brokers.topics = [{ name: 't', leaders: [{ leader: 1, epoch: 1 }] }];
    fixture.respond(1, [response([{ records: at(0, 1) }])]);
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 0);
    await fixture.run();
    expect(fixture.log).toEqual(['0: 0']);
    expect(fixture.harness.broker(1).heard.find(({ api }) => api === 'Fetch')!.version).toBe(12);
  });

  it('closes its session on stop without waiting for pending requests', async () => {
    fixture = new FetcherHarness();
    fixture.respond(1, [response([{ errorCode: errorCode('OFFSET_OUT_OF_RANGE') }])]);
    fixture.harness.broker(1).on(ListOffsets, () => 'silence');
    await fixture.cluster.refresh(['t']);
    fixture.fetcher.add('t', 0, 5);
    await fixture.run(40);
    fixture.respond(1, []);
    fixture.fetcher.stop();
    await fixture.run(40);
    const last = fixture.harness
      .broker(1)
      .heard.filter(({ api }) => api === 'Fetch')
      .at(-1)!;
    expect(last.body).toMatchObject({ sessionId: 9, sessionEpoch: -1 });
    expect(fixture.log).toEqual([]);
  });
});
