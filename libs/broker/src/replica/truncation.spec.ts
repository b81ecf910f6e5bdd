import { describe, expect, it } from '@jest/globals';
import { type Epoch, epoch, fromUtf8, nodeId, type Uuid } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG, type PartitionLog } from '@trunkline/broker-log';
import { crc32c } from '@trunkline/platform';
import { errorName } from '@trunkline/kafka-protocol';
import { batchOf, LogFixture, recordsOf } from '@trunkline/test-support';
import { FetchPartition } from '../fetch/fetch-partition.js';
import { PartitionRead } from '../fetch/partition-read.js';
import { FollowedPartition } from './fetchers/followed-partition.js';
import { Partition } from './partition.js';
import type { PartitionState } from './partition-types.js';
import { ReplicaFlow } from './throttle/replica-flow.js';

const NAMES = ['a', 'b', 'c'];
const idOf = (name: string) => nodeId(NAMES.indexOf(name) + 1);
const FREE = new ReplicaFlow({ monotonicMs: () => 0 }, { windowMs: 1000, count: 11 });
const TOPIC_ID = 'abcdefghijklmnopqrstuv' as Uuid;
const CONFIG = {
  ...DEFAULT_LOG_CONFIG,
  timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
  minInSyncReplicas: 1,
  flush: 'os',
} as const;

/**
 * Runs a script on three replicas, a, b and c, each with its own log. The script acts as the controller.
 *
 * `a leads EPOCH with b c` (the named replicas learn of it and are in sync), `a refreshes` (learns of the current
 * leader), `a appends x y` (from producers), `b fetches` (once; with `late`, the response is delayed until `b
 * receives`), and `logs` (each record with its epoch, and each replica's high watermark).
 */
async function play(script: string): Promise<string> {
  const scenario = new Scenario();
  await scenario.begin();
  const lines: string[] = [];
  for (const line of script.trim().split('\n')) {
    const given = await scenario.play(line.trim().split(/\s+/));
    lines.push(`> ${line.trim()}`, ...given.map((each) => `    ${each}`));
  }
  return `\n${lines.join('\n')}\n`;
}

class Scenario {
  readonly #logs = new Map<string, PartitionLog>();
  readonly #partitions = new Map<string, Partition>();
  readonly #late = new Map<string, () => Promise<string[]>>();
  #state: PartitionState = {
    leaderEpoch: 0 as Epoch,
    partitionEpoch: 0,
    leader: nodeId(3),
    replicas: NAMES.map(idOf),
    isr: [],
  };

  async begin(): Promise<void> {
    for (const name of NAMES) {
      const log = await new LogFixture().open(CONFIG);
      const context = {
        nodeId: idOf(name),
        lagMaxMs: 1000,
        brokerEpoch: () => 1n,
        eligibleEpoch: () => undefined,
        monotonicMs: () => 0,
        hasProposal: () => {},
      };
      const options = { topic: 'orders', topicId: TOPIC_ID, index: 0, log, config: CONFIG, context };
      this.#logs.set(name, log);
      this.#partitions.set(name, await Partition.open(options, { ...this.#state, leader: nodeId(9) }));
    }
  }

  async play([name = '', verb, ...words]: readonly string[]): Promise<string[]> {
    if (name === 'logs') return Promise.all(NAMES.map((each) => this.#logOf(each)));
    const partition = this.#partitions.get(name)!;
    switch (verb) {
      case 'leads': {
        const updateLeaderWatermark = [name, ...words.slice(2)];
        const { partitionEpoch, replicas } = this.#state;
        const leaderEpoch = epoch(Number(words[0]));
        const isr = updateLeaderWatermark.map(idOf);
        this.#state = { leaderEpoch, partitionEpoch: partitionEpoch + 1, leader: idOf(name), replicas, isr };
        for (const each of updateLeaderWatermark) await this.#partitions.get(each)!.become(this.#state);
        return [];
      }
      case 'refreshes':
        await partition.become(this.#state);
        return [];
      case 'appends':
        for (const value of words) partition.append(batchOf([value]), undefined);
        return [];
      case 'fetches': {
        const { requestLine: request, deliver: response } = await this.#request(name, partition);
        if (words[0] !== 'late') return [request, ...(await response())];
        this.#late.set(name, response);
        return [request];
      }
      default:
        return this.#late.get(name)!();
    }
  }

  /** Does what the fetch loop does, with the real follower request and the real leader read. */
  async #request(name: string, partition: Partition) {
    const followed = new FollowedPartition(partition, partition.follower!);
    const params = followed.nextRequest(1 << 20);
    const { fetchOffset, logStartOffset, currentLeaderEpoch, lastFetchedEpoch, partitionMaxBytes } = params;
    const position = { fetchOffset: BigInt(fetchOffset), logStartOffset: BigInt(logStartOffset) };
    const asRead = { ...position, currentLeaderEpoch, lastFetchedEpoch, partitionMaxBytes };
    const leader = NAMES[partition.leader - 1]!;
    const reader = {
      readCommitted: false,
      leaderOnly: false,
      replica: { id: idOf(name), brokerEpoch: 1n, flow: FREE },
      nearest: () => undefined,
    };
    const partitionRead = new PartitionRead(new FetchPartition('orders', TOPIC_ID, 0, asRead), reader, () => {});
    await partitionRead.read(() => this.#partitions.get(leader)!, { bytesMax: 1 << 20, atLeastOne: true });
    const request = `${name} -> ${leader} from ${params.fetchOffset}, after epoch ${params.lastFetchedEpoch}`;
    const response = async (): Promise<string[]> => {
      if (partitionRead.errorCode !== 0) return [`${leader} -> ${name} ${errorName(partitionRead.errorCode)}`];
      const { epoch: divergentEpoch, endOffset } = partitionRead.diverging ?? { epoch: -1, endOffset: -1 };
      const before = partition.log.endOffset;
      await followed.take(
        {
          highWatermark: BigInt(partitionRead.highWatermark),
          logStartOffset: BigInt(partitionRead.logStartOffset),
          divergingEpoch: { epoch: divergentEpoch, endOffset: BigInt(endOffset) },
          records: Buffer.concat(partitionRead.chunks),
        },
        crc32c,
      );
      const after = partition.log.endOffset;
      const what =
        divergentEpoch < 0
          ? `watermark ${partitionRead.highWatermark}`
          : `epoch ${divergentEpoch} ends at ${endOffset}`;
      const then = after < before ? 'truncates to' : after > before ? 'advances to' : 'stays at';
      return [`${leader} -> ${name} ${what}`, `${name} ${then} ${after}`];
    };
    return { requestLine: request, deliver: response };
  }

  async #logOf(name: string): Promise<string> {
    const log = this.#logs.get(name)!;
    const records = await recordsOf(log);
    const shown = records.map(({ offset, value }) => `${fromUtf8(value!)}/${log.epochForOffset(offset)}`);
    return `${name}: ${shown.join(' ')}, committed below ${this.#partitions.get(name)!.highWatermark}`;
  }
}

describe('a replica whose leader changes', () => {
  it('truncates the records that only it had, from the point of divergence (KIP-101)', async () => {
    expect(
      await play(`
        a leads 1 with b c
        a appends x y
        b fetches
        c fetches
        b fetches
        c fetches
        a appends lost too
        b leads 2 with c
        b appends z
        logs
        a refreshes
        a fetches
        a fetches
        logs`),
    ).toMatchInlineSnapshot(`
     "
     > a leads 1 with b c
     > a appends x y
     > b fetches
         b -> a from 0, after epoch -1
         a -> b watermark 0
         b advances to 2
     > c fetches
         c -> a from 0, after epoch -1
         a -> c watermark 0
         c advances to 2
     > b fetches
         b -> a from 2, after epoch 1
         a -> b watermark 0
         b stays at 2
     > c fetches
         c -> a from 2, after epoch 1
         a -> c watermark 2
         c stays at 2
     > a appends lost too
     > b leads 2 with c
     > b appends z
     > logs
         a: x/1 y/1 lost/1 too/1, committed below 2
         b: x/1 y/1 z/2, committed below 0
         c: x/1 y/1, committed below 2
     > a refreshes
     > a fetches
         a -> b from 4, after epoch 1
         b -> a epoch 1 ends at 2
         a truncates to 2
     > a fetches
         a -> b from 2, after epoch 1
         b -> a watermark 0
         a advances to 3
     > logs
         a: x/1 y/1 z/2, committed below 2
         b: x/1 y/1 z/2, committed below 0
         c: x/1 y/1, committed below 2
     "
    `);
  });

  it('keeps records that it does not know to be committed, because they may be the only copy (KIP-101)', async () => {
    expect(
      await play(`
        a leads 1 with b c
        a appends x y
        b fetches
        c fetches
        logs
        c leads 2 with b
        b fetches
        b fetches
        logs`),
    ).toMatchInlineSnapshot(`
     "
     > a leads 1 with b c
     > a appends x y
     > b fetches
         b -> a from 0, after epoch -1
         a -> b watermark 0
         b advances to 2
     > c fetches
         c -> a from 0, after epoch -1
         a -> c watermark 0
         c advances to 2
     > logs
         a: x/1 y/1, committed below 0
         b: x/1 y/1, committed below 0
         c: x/1 y/1, committed below 0
     > c leads 2 with b
     > b fetches
         b -> c from 2, after epoch 1
         c -> b watermark 2
         b stays at 2
     > b fetches
         b -> c from 2, after epoch 1
         c -> b watermark 2
         b stays at 2
     > logs
         a: x/1 y/1, committed below 0
         b: x/1 y/1, committed below 2
         c: x/1 y/1, committed below 2
     "
    `);
  });

  it('finds the divergence although each log has an epoch that the other lacks (KIP-279)', async () => {
    expect(
      await play(`
        c leads 1 with a b
        c appends x
        a fetches
        b fetches
        c appends r
        b fetches
        a leads 2 with c
        a appends p q
        b leads 3 with c
        b appends s
        logs
        a refreshes
        a fetches
        a fetches
        logs`),
    ).toMatchInlineSnapshot(`
     "
     > c leads 1 with a b
     > c appends x
     > a fetches
         a -> c from 0, after epoch -1
         c -> a watermark 0
         a advances to 1
     > b fetches
         b -> c from 0, after epoch -1
         c -> b watermark 0
         b advances to 1
     > c appends r
     > b fetches
         b -> c from 1, after epoch 1
         c -> b watermark 0
         b advances to 2
     > a leads 2 with c
     > a appends p q
     > b leads 3 with c
     > b appends s
     > logs
         a: x/1 p/2 q/2, committed below 0
         b: x/1 r/1 s/3, committed below 0
         c: x/1 r/1, committed below 0
     > a refreshes
     > a fetches
         a -> b from 3, after epoch 2
         b -> a epoch 1 ends at 2
         a truncates to 1
     > a fetches
         a -> b from 1, after epoch 1
         b -> a watermark 0
         a advances to 3
     > logs
         a: x/1 r/1 s/3, committed below 0
         b: x/1 r/1 s/3, committed below 0
         c: x/1 r/1, committed below 0
     "
    `);
  });

  it('forgets its own empty epoch, although there is nothing to truncate (KAFKA-10706)', async () => {
    expect(
      await play(`
        a leads 1 with b c
        a appends x
        b fetches
        a leads 2 with c
        b leads 3 with c
        b appends y
        a refreshes
        a fetches
        a fetches
        logs`),
    ).toMatchInlineSnapshot(`
     "
     > a leads 1 with b c
     > a appends x
     > b fetches
         b -> a from 0, after epoch -1
         a -> b watermark 0
         b advances to 1
     > a leads 2 with c
     > b leads 3 with c
     > b appends y
     > a refreshes
     > a fetches
         a -> b from 1, after epoch 2
         b -> a epoch 1 ends at 1
         a stays at 1
     > a fetches
         a -> b from 1, after epoch 1
         b -> a watermark 0
         a advances to 2
     > logs
         a: x/1 y/3, committed below 0
         b: x/1 y/3, committed below 0
         c: , committed below 0
     "
    `);
  });

  it('ignores a late response from a former leader (KAFKA-13207), and is fenced with a stale epoch (KIP-320)', async () => {
    expect(
      await play(`
        a leads 1 with b c
        a appends x
        b fetches late
        c leads 2 with b
        b receives
        b fetches
        a leads 3 with c
        b fetches
        logs`),
    ).toMatchInlineSnapshot(`
     "
     > a leads 1 with b c
     > a appends x
     > b fetches late
         b -> a from 0, after epoch -1
     > c leads 2 with b
     > b receives
         a -> b watermark 0
         b stays at 0
     > b fetches
         b -> c from 0, after epoch -1
         c -> b watermark 0
         b stays at 0
     > a leads 3 with c
     > b fetches
         b -> c from 0, after epoch -1
         c -> b FENCED_LEADER_EPOCH
     > logs
         a: x/1, committed below 0
         b: , committed below 0
         c: , committed below 0
     "
    `);
  });
});
