import { type Timer, backoffDelayMs, joinConditions, sleep, soon } from '@trunkline/kernel';
import type { ChannelSpec, OwnedPartition } from '../../core/engine.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { redriveSpec } from './records.js';
import { RedriveLog, type RedriveLogDependencies, type WaitingEvent } from './redrive-log.js';
import { RedriveWindow } from './redrive-window.js';
import { RedrivenEvent } from './redriven-event.js';

/** How often a subscriber with a backlog reads past its blocked events. Each check scans the whole index. */
const BLOCKED_CHECK_MS = 1_000;
const BACKOFF = { initialMs: 200, maxMs: 5_000 };

/**
 * Gives a subscriber the redriven events of the partitions that it owns. They run within its subscription, so no other
 * process handles their keys meanwhile. It does no I/O until its group has had a redrive.
 */
export class GroupRedrives {
  readonly spec: ChannelSpec;
  readonly #partitions = new Map<number, OwnedPartition>();
  /** The partitions of which the log has everything that their earlier owners wrote. */
  readonly #synced = new WeakSet<OwnedPartition>();
  readonly #inserted = new Map<WaitingEvent, RedrivenEvent>();
  readonly #closed = new AbortController();
  readonly #createdMs: number;
  #log: RedriveLog | undefined;
  #partitionCount = 0;
  #isFilling = false;
  #isOutdated = false;
  /** The window was too small for the events of its partitions. */
  #hasBacklog = false;
  #blockedCheck: Timer | undefined;
  #skipsBlocked = false;
  #stall: string | undefined;
  #failure: string | undefined;
  #reported: string | undefined;

  constructor(
    private readonly deps: RedriveLogDependencies,
    private readonly topic: string,
    readonly group: string,
    private readonly isBroadcast: boolean,
    private readonly onAssigned?: (partition: OwnedPartition) => void,
  ) {
    this.spec = redriveSpec(group);
    this.#createdMs = deps.clock.nowMs();
  }

  /** See `SubscriptionOptions`. */
  readonly assigned = (partition: OwnedPartition): void => {
    this.#partitions.set(partition.partition, partition);
    this.onAssigned?.(partition);
    this.#wake();
  };

  /** For health: why redriven events cannot run. */
  readonly problem = (): string | undefined => {
    const stuck = [...this.#inserted.values()].find((each) => each.problem !== undefined && each.partition.isOwned);
    const cause = joinConditions(this.#failure, this.#log?.problem, stuck?.problem);
    if (cause === undefined) return this.#stall;
    const advice = /AUTHORIZATION|NOPERM/.test(cause) ? '; allow this service Read and Write on it' : '';
    const waiting = `redriven events are waiting, because ${this.spec.channel} cannot be used: ${cause}${advice}`;
    return joinConditions(waiting, this.#stall);
  };

  /** The group has a redrive channel. The notice `isNew` if it was written while this subscriber existed. */
  open(isNew: boolean): void {
    if (this.#closed.signal.aborted) return;
    this.#log ??= new RedriveLog(this.deps, {
      spec: this.spec,
      broadcastSinceMs: !this.isBroadcast ? undefined : isNew ? this.#createdMs : Infinity,
      changed: (event) => {
        if (this.#log?.isWaiting(event) === true || (this.#inserted.delete(event) && this.#hasBacklog)) this.#wake();
      },
    });
    this.#wake();
  }

  close(): void {
    this.#closed.abort();
    this.#blockedCheck?.cancel();
    this.#log?.close();
  }

  #wake(): void {
    const log = this.#log;
    this.#isOutdated = true;
    if (log === undefined || this.#isFilling) return;
    this.#isFilling = true;
    soon(() => void this.#fillUntilCurrent(log));
  }

  async #fillUntilCurrent(log: RedriveLog): Promise<void> {
    const { signal } = this.#closed;
    let failures = 0;
    while ((this.#isOutdated || failures > 0) && !signal.aborted) {
      this.#isOutdated = false;
      try {
        await log.open();
        await this.#fill(log);
        failures = 0;
        this.#failure = undefined;
      } catch (reason) {
        failures += 1;
        this.#failure = errorMessage(reason);
      }
      this.#report();
      if (failures > 0) await sleep(this.deps.clock, backoffDelayMs(BACKOFF, failures), signal);
    }
    this.#isFilling = false;
    if (!this.#hasBacklog || signal.aborted) return;
    this.#blockedCheck ??= this.deps.clock.after(BLOCKED_CHECK_MS, () => {
      this.#blockedCheck = undefined;
      this.#skipsBlocked = true;
      this.#wake();
    });
  }

  async #fill(log: RedriveLog): Promise<void> {
    for (const [event, { partition }] of this.#inserted) if (!partition.isOwned) this.#inserted.delete(event);
    const next = await this.#next(log);
    if (next.size === 0) return;
    if ([...next.values()].some((partition) => !this.#synced.has(partition))) {
      const partitions = [...this.#partitions.values()];
      await log.sync();
      for (const partition of partitions) this.#synced.add(partition);
    }
    const { clock, batcher } = this.deps;
    const context = { clock, batcher, log, topic: this.topic, settled: this.#settled };
    const records = await log.read([...next.keys()]);
    for (const [waiting, partition] of next) {
      const record = records.get(waiting);
      if (record === undefined || !log.isWaiting(waiting)) continue;
      const event = new RedrivenEvent(context, waiting, partition);
      this.#inserted.set(waiting, event);
      event.insert(record);
    }
    this.#isOutdated = true;
  }

  /** The oldest events that this subscriber should run and that fit into the window, with their partitions. */
  async #next(log: RedriveLog): Promise<ReadonlyMap<WaitingEvent, OwnedPartition>> {
    const next = new Map<WaitingEvent, OwnedPartition>();
    const window = new RedriveWindow(this.#inserted.values(), this.#skipsBlocked);
    if (this.#skipsBlocked || window.needsRefill) this.#stall = undefined;
    this.#skipsBlocked = false;
    this.#hasBacklog = true;
    if (!window.needsRefill) return next;
    let isCounted = false;
    let hasSkipped = false;
    for (const event of log.waiting) {
      if (this.#inserted.has(event) || event.isRunning === true) continue;
      if (event.partition >= this.#partitionCount && !isCounted) {
        this.#partitionCount = await this.#countPartitions();
        isCounted = true;
      }
      // The topic may have been created again with fewer partitions.
      const partition = this.#partitions.get(event.partition % this.#partitionCount);
      if (partition?.isOwned !== true) continue;
      if (window.skips(event)) hasSkipped = true;
      else if (window.isFull) {
        this.#stall = window.stall;
        return next;
      } else {
        next.set(event, partition);
        window.add(event);
      }
    }
    this.#hasBacklog = hasSkipped;
    return next;
  }

  async #countPartitions(): Promise<number> {
    const { partitionCount, admin } = this.deps.engine.capabilities;
    return (await partitionCount?.(this.topic)) ?? (await admin.offsetRanges(this.topic)).length;
  }

  /** A run that outlasted its partition kept the event from being inserted again. */
  readonly #settled = ({ partition, problem }: RedrivenEvent): void => {
    if (problem !== undefined || this.#reported !== undefined) this.#report();
    if (!partition.isOwned) this.#wake();
  };

  #report(): void {
    const problem = this.#closed.signal.aborted ? undefined : this.problem();
    if (problem !== undefined && this.#reported === undefined) this.deps.logger.warn(`${this.group}: ${problem}`);
    this.#reported = problem;
  }
}
