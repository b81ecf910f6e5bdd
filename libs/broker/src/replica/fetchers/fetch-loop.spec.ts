import { describe, expect, it } from '@jest/globals';
import { type Epoch, fromUtf8, type NodeId, nodeId, silentLogger, type Uuid } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG } from '@trunkline/broker-log';
import { crc32c } from '@trunkline/platform';
import { type Decoded, Fetch } from '@trunkline/kafka-protocol';
import { batchOf, GatedDisk, LogFixture, ManualClock, recordsOf, SimDisk, until } from '@trunkline/test-support';
import {
  type PeerRequestOptions,
  type PeerRequest,
  PeerGone,
  type Peers,
  type PeerResponse,
} from '../../peers/peers.js';
import { Partition } from '../partition.js';
import { replicationSettings } from '../replication-settings.js';
import { ReplicaFlow } from '../throttle/replica-flow.js';
import { ReplicaFetchers } from './replica-fetchers.js';

type FetchResponse = PeerResponse<typeof Fetch>;
type PartitionResponse = FetchResponse['responses'][number]['partitions'][number];
type FetchBody = PeerRequest<typeof Fetch> & Pick<Decoded<(typeof Fetch)['request']>, 'sessionEpoch'>;

const TOPIC_ID = 'abcdefghijklmnopqrstuv' as Uuid;
const [LEADER, SELF] = [nodeId(1), nodeId(2)];
const CONFIG = {
  ...DEFAULT_LOG_CONFIG,
  timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
  minInSyncReplicas: 1,
  flush: 'os',
} as const;
const SETTINGS = replicationSettings({ integer: () => 0 });

/** A fake leader that records requests, and responds when the test says so. */
class Leader implements Peers {
  readonly requests: string[] = [];
  /** The limit of the first partition in the last request. */
  bytesWanted: number | undefined;
  #respond: (response: FetchResponse) => void = () => {};
  #into: PeerRequestOptions['into'];

  request: Peers['request'] = (id, _api, request, { signal, into }) => {
    this.#into = into;
    const { sessionEpoch, topics } = request as FetchBody;
    this.bytesWanted = topics[0]?.partitions[0]?.partitionMaxBytes;
    const params = topics.flatMap(({ partitions }) =>
      partitions.map(({ partition, currentLeaderEpoch }) => `${partition} in ${currentLeaderEpoch}`),
    );
    this.requests.push(`${sessionEpoch}: ${params.join()}`);
    return new Promise((resolve, reject) => {
      this.#respond = resolve as (response: FetchResponse) => void;
      signal?.addEventListener('abort', () => reject(new PeerGone(id, 'is no longer awaited', false)));
    });
  };

  onLost(): void {}

  /** Responds with one batch in the caller's buffer, and returns that buffer. */
  async sends(baseOffset: number, value: string): Promise<ArrayBufferLike> {
    const { bytes } = batchOf([value], { baseOffset, leaderEpoch: 1 });
    const records = this.#into!(bytes.byteLength);
    records.set(bytes);
    await this.responds([{ partitionIndex: 0, records }]);
    return records.buffer;
  }

  async responds(partitions: readonly Partial<PartitionResponse>[] = []): Promise<void> {
    const full = partitions.map((each) => ({
      errorCode: 0,
      highWatermark: 0n,
      logStartOffset: 0n,
      divergingEpoch: { epoch: -1, endOffset: -1n },
      records: null,
      ...each,
    }));
    const responses = [{ topicId: TOPIC_ID, partitions: full }];
    this.#respond({ errorCode: 0, sessionId: 7, responses } as unknown as FetchResponse);
    await attempt();
  }
}

const attempt = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function following() {
  const clock = new ManualClock();
  const leader = new Leader();
  const flow = new ReplicaFlow(clock, { windowMs: 1000, count: 11 });
  const fetchers = new ReplicaFetchers({
    nodeId: SELF,
    brokerEpoch: () => 1n,
    peers: leader,
    clock,
    crc32c,
    logger: silentLogger,
    settings: { ...SETTINGS, fetchWaitMs: 500, fetchersPerLeader: 1, fetchBytesMax: 1 << 20 },
    flow,
  });
  const context = {
    nodeId: SELF,
    lagMaxMs: 1000,
    brokerEpoch: () => 1n,
    eligibleEpoch: () => undefined,
    monotonicMs: () => clock.monotonicMs(),
    hasProposal: () => {},
  };
  return { leader, fetchers, context };
}

const stateAt = (leaderEpoch: number, leader: NodeId = LEADER) => ({
  leaderEpoch: leaderEpoch as Epoch,
  partitionEpoch: leaderEpoch,
  leader,
  replicas: [LEADER, SELF],
  isr: [LEADER, SELF],
});

describe('a fetch loop', () => {
  async function started() {
    const { leader, fetchers, context } = following();
    const follow = async (index: number): Promise<Partition> => {
      const log = await new LogFixture().open(CONFIG);
      const options = { topic: 'orders', topicId: TOPIC_ID, index, log, config: CONFIG, context };
      const partition = await Partition.open(options, stateAt(1));
      fetchers.placed(partition);
      await attempt();
      return partition;
    };
    const first = await follow(0);
    await leader.responds([{ partitionIndex: 0 }]);
    return { leader, fetchers, follow, first };
  }

  it('starts a new session when it abandons a fetch, because the leader would not repeat that response', async () => {
    const { leader, fetchers, follow } = await started();
    expect(leader.requests).toEqual(['0: 0 in 1', '1: ']);
    await follow(1);
    expect(leader.requests.slice(2)).toEqual(['0: 0 in 1,1 in 1']);
    fetchers.close();
  });

  it('requests large responses only while it keeps up', async () => {
    const { leader, fetchers, follow } = await started();
    await follow(1);
    expect(leader.bytesWanted).toBe(1 << 18);
    await leader.sends(0, 'all there is');
    await until('it requests more', () => leader.bytesWanted === 1 << 20);
    const records = batchOf(['one of many'], { baseOffset: 1, leaderEpoch: 1 }).bytes;
    await leader.responds([{ partitionIndex: 0, highWatermark: 100n, records }]);
    await until('it requests less', () => leader.bytesWanted === 1 << 18);
    fetchers.close();
  });

  it('ignores a response to a request of its previous role, because the log may have been truncated since', async () => {
    const { leader, fetchers, follow, first } = await started();
    await follow(1); // The other connection is now parked, so the next change does not abort this fetch.
    await first.become(stateAt(3));
    fetchers.placed(first);
    await attempt();
    expect(leader.requests).toHaveLength(3);
    await leader.responds([{ partitionIndex: 0, records: batchOf(['old']).bytes }]);
    expect(first.log.endOffset).toBe(0);
    expect(leader.requests.at(-1)).toBe('1: 0 in 3');
    fetchers.close();
  });
});

describe('the response buffer', () => {
  async function started() {
    const { leader, fetchers, context } = following();
    const disk = new GatedDisk(new SimDisk({ seed: 1 }));
    const config = { ...CONFIG, flush: 'group-commit' } as const;
    const log = await new LogFixture(disk).open(config);
    const partition = await Partition.open(
      { topic: 'orders', topicId: TOPIC_ID, index: 0, log, config, context },
      stateAt(1),
    );
    fetchers.placed(partition);
    await attempt();
    const values = async (from = 0): Promise<string[]> =>
      (await recordsOf(log, from)).map(({ value }) => fromUtf8(value!));
    return { leader, fetchers, disk, partition, values };
  }

  it('is reused, and readers still get the right records from every offset', async () => {
    const { leader, fetchers, values } = await started();
    const sent = [9_000, 10, 5_000, 6_000, 20, 30].map((bytes, at) => `${at}`.repeat(bytes));
    const held = new Set<ArrayBufferLike>();
    for (const [at, value] of sent.entries()) held.add(await leader.sends(at, value));
    expect(held.size).toBe(1);
    for (const from of sent.keys()) expect(await values(from)).toEqual(sent.slice(from));
    fetchers.close();
  });

  it('is not reused when a new leader epoch fetches before the last response is on disk', async () => {
    const { leader, fetchers, disk, partition, values } = await started();
    const sent = ['a', 'b'].map((letter) => letter.repeat(5_000));
    disk.hold();
    const first = await leader.sends(0, sent[0]!);
    const changed = partition.become(stateAt(3));
    await attempt();
    disk.release();
    await changed;
    fetchers.placed(partition);
    await attempt();
    expect(await leader.sends(1, sent[1]!)).not.toBe(first);
    expect(await values()).toEqual(sent);
    fetchers.close();
  });
});
