import { ApiError, type Clock, type Disk, type Logger, type Timer, asError, utf8 } from '@trunkline/kernel';
import { replaceFile } from '@trunkline/broker-log';
import { METADATA_TOPIC } from '@trunkline/broker-metadata';
import { AddRaftVoter, DescribeQuorum, RemoveRaftVoter, errorName } from '@trunkline/kafka-protocol';
import type { Endpoint, RaftStatus, ReplicaKey } from '@trunkline/broker-raft';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { PeerResponse } from '../peers/peers.js';

export interface VoterAutoJoinOptions {
  readonly clusterId: string;
  readonly self: ReplicaKey;
  /** Where this node listens for other controllers. */
  readonly listeners: readonly Endpoint[];
  readonly status: () => RaftStatus;
  readonly channel: ControllerChannel;
  readonly disk: Disk;
  /** The directory of the metadata log, which holds the marker of a replacement in progress. */
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The old voter is replaced only after it has been silent for this long. */
  readonly quietMs: number;
}

type Partition = PeerResponse<typeof DescribeQuorum>['topics'][number]['partitions'][number];

const ROUND_MS = 500;
const REQUEST_TIMEOUT_MS = 2_000;
/** How long a new voter may take to catch up before the addition is retried. */
const ADD_MS = 10_000;
const MARKER = 'taking-a-place';
/** A DescribeQuorum request for the metadata partition. */
export const DESCRIBE_METADATA_QUORUM = {
  topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }],
};

/**
 * Returns a voter with a blank disk to the voter set. It is a different replica now, so its former self is removed and
 * then it is added, one change at a time (KIP-853, controller.quorum.auto.join.enable).
 *
 * This happens only if the old replica is still a voter and is silent, or if a marker on disk shows that a replacement
 * had started. A voter that the operator removed stays out.
 */
export class VoterAutoJoin {
  readonly #options: VoterAutoJoinOptions;
  #timer: Timer | undefined;
  #closed = false;
  #hasMarker = false;
  /** Since when the leader of this epoch has had no fetch from the old voter. */
  #quiet: { readonly epoch: number; readonly sinceMs: number } | undefined;

  constructor(options: VoterAutoJoinOptions) {
    this.#options = options;
  }

  /** Checks periodically until this node is a voter. Rejects if the disk fails. */
  async start(): Promise<void> {
    const { disk, dir } = this.#options;
    this.#hasMarker = (await disk.list(dir)).includes(MARKER);
    this.#schedule(0);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #schedule(waitMs: number): void {
    if (this.#closed) return;
    this.#timer = this.#options.clock.after(waitMs, () => void this.#round());
  }

  /** Never rejects. */
  async #round(): Promise<void> {
    const { status, logger } = this.#options;
    try {
      if (status().isVoter) return await this.#finish();
      await this.#step();
    } catch (reason) {
      logger.debug(`could not rejoin the voters yet: ${asError(reason).message}`);
    }
    this.#schedule(ROUND_MS);
  }

  async #finish(): Promise<void> {
    if (!this.#hasMarker) return;
    const { disk, dir, logger, self } = this.#options;
    await disk.remove(`${dir}/${MARKER}`);
    await disk.syncDir(dir);
    this.#hasMarker = false;
    logger.info(`node ${self.id} is a voter again, with its new directory id ${self.directoryId}`);
  }

  async #step(): Promise<void> {
    const { self, clusterId, channel, listeners } = this.#options;
    const response = await this.#describe();
    const old = response.currentVoters.find(({ replicaId }) => replicaId === self.id);
    if (old?.replicaDirectoryId === self.directoryId) return; // Already a voter; the local replica has not seen that yet.
    if (old !== undefined) {
      if (!this.#isQuiet(old, response)) return;
      await this.#writeMarker(old.replicaDirectoryId);
      const request = { clusterId, voterId: self.id, voterDirectoryId: old.replicaDirectoryId };
      this.#check(await channel.request(RemoveRaftVoter, request, REQUEST_TIMEOUT_MS));
    } else if (!this.#hasMarker) return;
    const voterDirectoryId = self.directoryId;
    const request = { clusterId, timeoutMs: ADD_MS, voterId: self.id, voterDirectoryId, listeners };
    this.#check(await channel.request(AddRaftVoter, request, ADD_MS + REQUEST_TIMEOUT_MS));
  }

  async #describe(): Promise<Partition> {
    const { errorCode, topics } = await this.#options.channel.request(
      DescribeQuorum,
      DESCRIBE_METADATA_QUORUM,
      REQUEST_TIMEOUT_MS,
    );
    const partition = topics[0]?.partitions[0];
    const code = partition?.errorCode ?? errorCode;
    if (partition === undefined || code !== 0) throw new ApiError(errorName(code), 'could not describe the quorum');
    return partition;
  }

  /** Two disks have the same node id, so the old one must be proven silent before it is replaced. */
  #isQuiet(old: Partition['currentVoters'][number], response: Partition): boolean {
    const { clock, quietMs } = this.#options;
    const leader = response.currentVoters.find(({ replicaId }) => replicaId === response.leaderId);
    if (old.lastFetchTimestamp >= 0n) {
      this.#quiet = undefined;
      return Number((leader?.lastFetchTimestamp ?? 0n) - old.lastFetchTimestamp) > quietMs;
    }
    const nowMs = clock.monotonicMs();
    if (this.#quiet?.epoch !== response.leaderEpoch) this.#quiet = { epoch: response.leaderEpoch, sinceMs: nowMs };
    return nowMs - this.#quiet.sinceMs > quietMs;
  }

  /**
   * Between the removal and the addition this node is not a voter. Without the marker, a crash would leave it that way.
   */
  async #writeMarker(oldDirectoryId: string): Promise<void> {
    if (this.#hasMarker) return;
    const { disk, dir, logger, self } = this.#options;
    logger.warn(`node ${self.id} is rejoining the voters, because its directory ${oldDirectoryId} is lost`);
    await replaceFile(disk, dir, MARKER, utf8(`${oldDirectoryId}\n`));
    this.#hasMarker = true;
  }

  #check({ errorCode, errorMessage }: { readonly errorCode: number; readonly errorMessage: string | null }): void {
    if (errorCode !== 0) throw new ApiError(errorName(errorCode), errorMessage ?? '');
  }
}
