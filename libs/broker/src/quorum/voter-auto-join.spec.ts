import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Uuid, nodeId, silentLogger } from '@trunkline/kernel';
import { type AnyApi, AddRaftVoter, DescribeQuorum, RemoveRaftVoter } from '@trunkline/kafka-protocol';
import type { RaftStatus } from '@trunkline/broker-raft';
import { ManualClock, SimDisk, until } from '@trunkline/test-support';
import type { ControllerChannel } from '../peers/controller-channel.js';
import { VoterAutoJoin } from './voter-auto-join.js';

const OLD = 'LBiYshaJjamtSC5GU1N_cw' as Uuid;
const NEW = 'JoyJbmyLiCKDbbx5HwyyXg' as Uuid;
const DIR = 'data/metadata';
const QUIET_MS = 2_000;
const NOW = 1_000_000;

/** A fake quorum leader that records the voter changes that are requested. */
class Quorum implements ControllerChannel {
  /** Directory ids by node. */
  readonly voters = new Map<number, string>([[1, 'a'], [2, 'b'], [3, OLD]]); // prettier-ignore
  readonly requests: string[] = [];
  epoch = 1;
  described = 0;
  /** The last fetch of node 3's old disk; -1 if there was none in this epoch. */
  oldFetchedAt = NOW - 10_000;
  /** The error code of the next change. */
  errorCode = 0;

  async request(api: AnyApi, request: unknown): Promise<never> {
    return this.#respond(api, request as { readonly voterId: number; readonly voterDirectoryId: string }) as never;
  }

  #respond(
    api: AnyApi,
    { voterId, voterDirectoryId }: { readonly voterId: number; readonly voterDirectoryId: string },
  ) {
    if (api.key === DescribeQuorum.key) return this.#describe();
    this.requests.push(`${api.key === AddRaftVoter.key ? 'add' : 'remove'} ${voterId} ${voterDirectoryId}`);
    const { errorCode } = this;
    this.errorCode = 0;
    if (errorCode === 0 && api.key === RemoveRaftVoter.key) this.voters.delete(voterId);
    if (errorCode === 0 && api.key === AddRaftVoter.key) this.voters.set(voterId, voterDirectoryId);
    return { errorCode, errorMessage: null };
  }

  #describe() {
    this.described += 1;
    const currentVoters = [...this.voters].map(([replicaId, replicaDirectoryId]) => ({
      replicaId,
      replicaDirectoryId,
      lastFetchTimestamp: BigInt(replicaDirectoryId === OLD ? this.oldFetchedAt : NOW),
    }));
    const partition = { errorCode: 0, leaderId: 1, leaderEpoch: this.epoch, currentVoters };
    return { errorCode: 0, topics: [{ partitions: [partition] }] };
  }
}

let quorum: Quorum;
let clock: ManualClock;
let disk: SimDisk;
let autoJoin: VoterAutoJoin | undefined;
beforeEach(async () => {
  quorum = new Quorum();
  clock = new ManualClock();
  disk = new SimDisk({ seed: 1 });
  await disk.makeDir(DIR);
});
afterEach(() => autoJoin?.close());

async function begin(): Promise<void> {
  autoJoin = new VoterAutoJoin({
    clusterId: 'c',
    self: { id: nodeId(3), directoryId: NEW },
    listeners: [],
    status: () => ({ isVoter: quorum.voters.get(3) === NEW }) as RaftStatus,
    channel: quorum,
    disk,
    dir: DIR,
    clock,
    logger: silentLogger,
    quietMs: QUIET_MS,
  });
  await autoJoin.start();
}

/** Lets `count` rounds pass. */
async function rounds(count: number): Promise<void> {
  for (let round = 0; round < count; round++) {
    const before = quorum.described;
    clock.advance(500);
    await until('the round is over', () => quorum.described > before && clock.pending > 0);
  }
}

describe('a voter with a blank disk', () => {
  it('replaces the lost disk, one change at a time', async () => {
    await begin();
    await rounds(1);
    expect(quorum.requests).toEqual([`remove 3 ${OLD}`, `add 3 ${NEW}`]);
    clock.advance(500);
    await until('the marker is removed', async () => (await disk.list(DIR)).length === 0);
  });

  it('does not replace a live node with its id', async () => {
    quorum.oldFetchedAt = NOW - 300;
    await begin();
    await rounds(10);
    expect(quorum.requests).toEqual([]);
  });

  it('restarts its wait when a new leader has not seen the old disk yet', async () => {
    quorum.oldFetchedAt = -1;
    await begin();
    await rounds(4);
    quorum.epoch = 2;
    await rounds(4);
    expect(quorum.requests).toEqual([]);
    await rounds(2);
    expect(quorum.requests).toHaveLength(2);
  });

  it('stays out if the operator removed its id', async () => {
    quorum.voters.delete(3);
    await begin();
    await rounds(10);
    expect(quorum.requests).toEqual([]);
  });

  it('resumes after a crash between its removal and its addition', async () => {
    await begin();
    quorum.errorCode = 7; // The removal may be committed or not.
    await rounds(1);
    expect(quorum.requests).toEqual([`remove 3 ${OLD}`]);
    autoJoin!.close();
    disk.crash();
    quorum.voters.delete(3);
    await begin();
    await rounds(1);
    expect(quorum.requests).toEqual([`remove 3 ${OLD}`, `add 3 ${NEW}`]);
  });
});
