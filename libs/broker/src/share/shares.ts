import { type DeliveryCounters, newDeliveryCounters } from '@trunkline/broker-coordinator';
import { type ApiError, printable } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES } from '@trunkline/broker-metadata';
import type { GroupCoordinator } from '../groups/group-coordinator.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import { afterMetadataChange } from './after-metadata-change.js';
import { ShareCoordinator, type ShareCoordinatorOptions } from './share-coordinator.js';
import { shareGroupSettingsOf } from './share-group-settings.js';
import { ShareGroupState } from './share-group-state.js';
import { ShareMemory } from './share-memory.js';
import type { SharePartitionLeader } from './share-partition-leader.js';
import { SharePartitions } from './share-partitions.js';
import { ShareSessions } from './share-sessions.js';
import { ShareStateClient, isTransient } from './share-state-client.js';

export interface SharesOptions extends ShareCoordinatorOptions {
  readonly groups: GroupCoordinator;
}

/** The share groups of a broker, for metrics. */
export interface ShareStats {
  readonly sessions: number;
  /** The share partitions that this node leads and that are in use. */
  readonly partitions: number;
  /** Those of them whose state cannot be read or written. */
  readonly stalledPartitions: number;
  readonly lockedRecords: number;
  /** The estimated heap of sessions, share partitions and stored state. */
  readonly memoryBytes: number;
  /** Since the broker started. */
  readonly records: Readonly<DeliveryCounters>;
}

/** A failover is shorter than this. A failure that lasts longer shows in health and in the log. */
const STALLED_AFTER_MS = 10_000;
/** A failure that no client has run into for this long is no longer reported. */
const FAILURE_KEPT_MS = 60_000;
const STATE_FULL =
  'the memory for share group state is used up, so acknowledgements that would grow it are rejected; delete unused share groups, or raise trunkline.group.state.max.bytes';
const FAILURES_MAX = 100;

/** Wires together the parts of share groups (KIP-932) that are outside the group coordinator. */
export class Shares {
  readonly coordinator: ShareCoordinator;
  readonly state: ShareStateClient;
  readonly groupState: ShareGroupState;
  readonly partitions: SharePartitions;
  readonly sessions: ShareSessions;
  readonly #memory: ShareMemory;
  readonly #counters = newDeliveryCounters();
  readonly #log: RateLimitedLog;
  /** Recent failures that only a client's next request retries, by what has failed. */
  readonly #failures = new Map<string, { readonly atMs: number; readonly message: string }>();

  private constructor(private readonly options: SharesOptions) {
    const { config, clock, logger, peers, replicas, groups } = options;
    this.#log = new RateLimitedLog(logger, clock, 1);
    this.coordinator = new ShareCoordinator(options);
    const timeoutMs = config.integer('share.coordinator.write.timeout.ms');
    this.state = new ShareStateClient({
      nodeId: config.nodeId,
      clock,
      peers,
      local: this.coordinator,
      timeoutMs,
    });
    this.groupState = new ShareGroupState(groups, this.state, (groupId, error) => this.#onInitialized(groupId, error));
    this.#memory = new ShareMemory(options.stateBytesMax, ({ detail }) => this.#report('memory', detail));
    this.partitions = new SharePartitions(replicas, {
      clock,
      state: this.state,
      memory: this.#memory,
      counters: this.#counters,
      settingsOf: (groupId) => shareGroupSettingsOf((name) => groups.environment.groupConfig(groupId, name)),
      onStateError: (leader, error) => this.#onStateError(leader, error),
    });
    this.sessions = new ShareSessions(this.partitions, this.#memory, config.integer('group.share.max.share.sessions'));
  }

  static async open(options: SharesOptions): Promise<Shares> {
    const shares = new Shares(options);
    await shares.coordinator.open();
    await afterMetadataChange(
      options.metadata,
      ({ changedConfigs }) => changedConfigs.some(({ type }) => type !== CONFIG_RESOURCE_TYPES.topic),
      () => shares.partitions.all().forEach((leader) => leader.reconfigure()),
    );
    return shares;
  }

  /** share.record.lock.duration.ms of a group. */
  lockDurationMs(groupId: string): number {
    return Number(this.options.groups.environment.groupConfig(groupId, 'share.record.lock.duration.ms'));
  }

  /** Describes what keeps share groups from making progress. */
  problems(): readonly string[] {
    const recentMs = this.options.clock.monotonicMs() - FAILURE_KEPT_MS;
    const unloaded = this.coordinator.unloaded(STALLED_AFTER_MS);
    return [
      ...unloaded.map(
        (name) => `the share state in ${name} is unavailable: its log is not loaded or not replicated yet`,
      ),
      ...this.#stalled().map((leader) => describeFailure(leader, leader.stalled!.error)),
      ...(this.coordinator.sizeBytes >= this.options.stateBytesMax ? [STATE_FULL] : []),
      ...[...this.#failures.values()].filter(({ atMs }) => atMs > recentMs).map(({ message }) => message),
    ];
  }

  stats(): ShareStats {
    const leaders = this.partitions.all();
    let lockedRecords = 0;
    for (const { state } of leaders) {
      for (const { first, last, owner } of state?.runs ?? []) if (owner !== '') lockedRecords += last - first + 1;
    }
    return {
      sessions: this.sessions.size,
      partitions: leaders.length,
      stalledPartitions: this.#stalled().length,
      lockedRecords,
      memoryBytes: this.#memory.bytes + this.coordinator.sizeBytes,
      records: { ...this.#counters },
    };
  }

  close(): void {
    this.state.close();
    this.partitions.close();
    this.coordinator.close();
  }

  #stalled(): readonly SharePartitionLeader[] {
    return this.partitions.all().filter((leader) => this.#isStalled(leader));
  }

  #isStalled({ stalled }: SharePartitionLeader): boolean {
    return stalled !== undefined && this.options.clock.monotonicMs() - stalled.sinceMs >= STALLED_AFTER_MS;
  }

  #onStateError(leader: SharePartitionLeader, error: ApiError): void {
    // INVALID_REQUEST is the client's mistake: it fetches a partition that its group was never assigned.
    if (isTransient(error) || error.code === 'INVALID_REQUEST') {
      if (!isTransient(error) || this.#isStalled(leader)) this.#log.warn(describeFailure(leader, error));
    } else this.#report(`partition ${leader.partition.name}`, describeFailure(leader, error));
  }

  #onInitialized(groupId: string, error: ApiError | undefined): void {
    const group = `share group "${printable(groupId, 100)}"`;
    if (error === undefined || error.code === 'NOT_COORDINATOR') this.#failures.delete(group);
    else
      this.#report(
        group,
        `${group} has partitions that are not assigned, because they have no state: ${error.message}`,
      );
  }

  #report(subject: string, message: string): void {
    this.#log.warn(message);
    this.#failures.delete(subject);
    this.#failures.set(subject, { atMs: this.options.clock.monotonicMs(), message });
    if (this.#failures.size > FAILURES_MAX) this.#failures.delete(this.#failures.keys().next().value!);
  }
}

function describeFailure({ key, partition }: SharePartitionLeader, error: ApiError): string {
  const group = printable(key.groupId, 100);
  return `share group "${group}" gets no records from ${partition.name}, because its state is unavailable: ${error.message}`;
}
