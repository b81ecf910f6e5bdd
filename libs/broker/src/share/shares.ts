import { type DeliveryCounters, newDeliveryCounters } from '@trunkline/coordinator';
import { type ApiError, printable } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES } from '@trunkline/metadata';
import type { GroupCoordinator } from '../groups/group-coordinator.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import type { Scheduler } from '../server/scheduler.js';
import { afterMetadataChange } from './after-metadata-change.js';
import { ShareCoordinator, type ShareCoordinatorOptions } from './share-coordinator.js';
import { shareGroupSettingsOf } from './share-group-settings.js';
import { ShareGroupState } from './share-group-state.js';
import { ShareMemory } from './share-memory.js';
import type { SharePartitionLeader } from './share-partition-leader.js';
import { SharePartitions } from './share-partitions.js';
import { ShareSessions } from './share-sessions.js';
import { type JournalRequester, ShareStateClient, isTransient } from './share-state-client.js';

export interface SharesOptions extends ShareCoordinatorOptions {
  readonly groups: GroupCoordinator;
  readonly scheduler: Scheduler;
  readonly requestJournal: JournalRequester;
}

/** Another kind of share partition, which counts in the health and metrics of share groups. */
export interface ShareExtension {
  readonly counts: ExtensionCounts;
  /** Describes each partition that makes no progress. */
  problems(): readonly string[];
  close(): void;
}

export interface ExtensionCounts extends Pick<ShareStats, 'partitions' | 'lockedRecords' | 'memoryBytes'> {
  /** The records that wait for a member. */
  readonly backlog: number;
}

export interface ExtensionHost extends SharesOptions {
  readonly state: ShareStateClient;
  readonly counters: DeliveryCounters;
  readonly isDraining: () => boolean;
  /** Logs a problem. One that is permanent has closed its partition, so the extension no longer lists it. */
  readonly onProblem: (subject: string, message: string, isPermanent: boolean) => void;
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
  'the memory for share group state is used up, so workers get only the earliest jobs of each partition; finish jobs, delete unused share groups, or raise trunkline.group.state.max.bytes';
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
  #extension: ShareExtension | undefined;
  #isDraining = false;

  private constructor(private readonly options: SharesOptions) {
    const { config, clock, logger, peers, replicas, groups, requestJournal } = options;
    this.#log = new RateLimitedLog(logger, clock, 1);
    this.coordinator = new ShareCoordinator(options);
    const timeoutMs = config.integer('share.coordinator.write.timeout.ms');
    this.state = new ShareStateClient({
      nodeId: config.nodeId,
      clock,
      peers,
      local: this.coordinator,
      timeoutMs,
      requestJournal,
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

  get extension(): ShareExtension | undefined {
    return this.#extension;
  }

  extend<Extension extends ShareExtension>(create: (host: ExtensionHost) => Extension): Extension {
    return (this.#extension = create({
      ...this.options,
      state: this.state,
      counters: this.#counters,
      isDraining: () => this.#isDraining,
      onProblem: (subject, message, isPermanent) =>
        isPermanent ? this.#report(subject, message) : this.#log.warn(message),
    }));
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
      ...(this.#extension?.problems() ?? []),
      ...[...this.#failures.values()].filter(({ atMs }) => atMs > recentMs).map(({ message }) => message),
    ];
  }

  stats(): ShareStats {
    const leaders = this.partitions.all();
    const extended = this.#extension?.counts ?? { partitions: 0, lockedRecords: 0, memoryBytes: 0 };
    let { lockedRecords } = extended;
    for (const { state } of leaders) {
      for (const { first, last, owner } of state?.runs ?? []) if (owner !== '') lockedRecords += last - first + 1;
    }
    return {
      sessions: this.sessions.size,
      partitions: leaders.length + extended.partitions,
      stalledPartitions: this.#stalled().length + (this.#extension?.problems().length ?? 0),
      lockedRecords,
      memoryBytes: this.#memory.bytes + extended.memoryBytes + this.coordinator.sizeBytes,
      records: { ...this.#counters },
    };
  }

  /** Prepares for shutdown. Connections close from now on because the broker stops, so members keep their leases. */
  drain(): void {
    this.#isDraining = true;
  }

  close(): void {
    this.drain();
    this.state.close();
    this.partitions.close();
    this.#extension?.close();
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
