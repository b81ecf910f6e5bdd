import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import type { Delivery } from '../core/engine.js';
import { waitAtMost } from '../core/waiting.js';
import { type TelemetrySettings, idleIntervalMs } from '../pipeline/telemetry/telemetry-options.js';
import { AnnouncementFeed, type FeedDependencies } from './announcement-feed.js';
import { kindsChannel } from '../pipeline/telemetry/kind-reporter.js';

/** An event without a handler relies on a count of its group's members for this long. */
const COUNT_VALID_MS = 1_000;
const COUNT_TIMEOUT_MS = 2_000;
/** An instance whose report is this late may have crashed, and a member without reports may have taken its place. */
const OVERDUE_MS = 2_000;
/** How often it checks whether it can stop reading the announcements of all services. */
const REVIEW_MS = 5_000;
/** Each new read repeats a minute of announcements. If a backlog needs them twice in this time, it reads for as long. */
const LASTING_BACKLOG_MS = 300_000;
/** An instance that was a member when an event was published has hardly left the group within this time. */
const FRESH_EVENT_MS = 5_000;

interface PeerDependencies extends FeedDependencies, Pick<BusContext, 'shared' | 'groupService'> {
  readonly telemetry: TelemetrySettings;
}

/** A group that has received an event for which this process has no handler. */
interface CheckedGroup {
  readonly topic: string;
  /** Whether each of its members reported its kinds at the last count. */
  isReported: boolean;
  /** When to count again, on the monotonic clock. */
  dueMs: number;
  checking: Promise<void> | undefined;
}

/**
 * The kinds of event that the other instances of this process's groups handle. A process that has a handler for every
 * event reads nothing. Any other reads the reports of its own service, which `KindReporter` writes.
 *
 * An instance without the rights writes no reports. While a group has more members than reports, the process therefore
 * also reads the announcements of all services.
 */
export class PeerKinds {
  readonly #service: AnnouncementFeed;
  readonly #fleet: AnnouncementFeed;
  readonly #groups = new Map<string, CheckedGroup>();
  readonly #startedMs: number;
  #isActive: boolean;
  /** The announcements of all services have been consulted for the events that were published before this time. */
  #fleetReadMs = -Infinity;
  #review: Timer | undefined;

  constructor(private readonly deps: PeerDependencies) {
    const { announcements } = deps.telemetry;
    const intervalMs = announcements === undefined ? 0 : idleIntervalMs(announcements.intervalMs);
    const fallback = 'so this process reads the announcements of all services instead';
    const advice = 'so deploy the handler of a new kind before another service publishes that kind';
    this.#service = new AnnouncementFeed(
      deps,
      kindsChannel(deps.groupService),
      announcements?.intervalMs ?? 0,
      fallback,
    );
    this.#fleet = new AnnouncementFeed(deps, deps.shared.announcements, intervalMs, advice);
    this.#isActive = announcements !== undefined;
    this.#startedMs = deps.clock.nowMs();
  }

  /** Whether it would learn of every instance of the group that announces a handler. */
  isReading(group: string): boolean {
    return this.#fleet.isReading || this.#groups.get(group)?.isReported === true;
  }

  /** See {@link AnnouncedKinds.handledUntilMs}. Call `refresh` first. */
  handledUntilMs(group: string, kind: string): number {
    return Math.max(
      this.#service.announced.handledUntilMs(group, kind),
      this.#fleet.announced.handledUntilMs(group, kind),
    );
  }

  watch(group: string): void {
    for (const { announced } of [this.#service, this.#fleet]) announced.watch(group);
  }

  /** Call when this process has closed its handlers in a group. */
  unwatch(group: string): void {
    this.#groups.delete(group);
  }

  /** Reads what is needed to judge an event without a handler. Returns a promise only if it must wait. It never rejects. */
  refresh(group: string, event: Delivery): Promise<void> | undefined {
    if (!this.#isActive) return undefined;
    const { clock } = this.deps;
    const checked = this.#checkedGroup(group, event.channel);
    if (checked.checking !== undefined) return checked.checking.then(() => this.refresh(group, event));
    if (this.#fleet.isReading) return undefined;
    if (clock.monotonicMs() < checked.dueMs && !this.#mayPredateReports(event)) return undefined;
    checked.checking = this.#check(group, checked, event).then(() => {
      checked.checking = undefined;
      checked.dueMs = clock.monotonicMs() + COUNT_VALID_MS;
    });
    return checked.checking;
  }

  close(): void {
    this.#isActive = false;
    this.#review?.cancel();
    this.#service.close();
    this.#fleet.close();
  }

  #checkedGroup(group: string, topic: string): CheckedGroup {
    if (!this.#groups.has(group)) this.#groups.set(group, { topic, isReported: false, dueMs: 0, checking: undefined });
    return this.#groups.get(group)!;
  }

  async #check(group: string, checked: CheckedGroup, event: Delivery): Promise<void> {
    await this.#count(group, checked);
    if (!this.#isActive || (checked.isReported && !this.#mayPredateReports(event))) return;
    const nowMs = this.deps.clock.nowMs();
    const staysBehind = checked.isReported && nowMs - this.#fleetReadMs < LASTING_BACKLOG_MS;
    this.#fleetReadMs = nowMs;
    this.#review ??= this.#reviewLater(staysBehind ? LASTING_BACKLOG_MS : REVIEW_MS);
    await this.#fleet.open();
  }

  /** Whether the event may be meant for a member without reports that has already left, as in an upgrade. */
  #mayPredateReports({ timestampMs }: Delivery): boolean {
    if (timestampMs <= this.#fleetReadMs) return false;
    return timestampMs < Math.max(this.#startedMs, this.deps.clock.nowMs() - FRESH_EVENT_MS);
  }

  async #count(group: string, checked: CheckedGroup): Promise<void> {
    const { engine, clock } = this.deps;
    const { members } = engine.capabilities;
    let count = Infinity;
    await this.#service.open();
    if (this.#service.isReading) {
      const counting = members.count(checked.topic, group).then(
        (found) => void (count = found),
        () => {}, // Its members are then unknown.
      );
      await waitAtMost(clock, COUNT_TIMEOUT_MS, counting);
    }
    const reporting = this.#service.announced.instancesOf(group, clock.nowMs() - OVERDUE_MS);
    checked.isReported = count <= reporting.length + 1;
  }

  #reviewLater(delayMs = REVIEW_MS): Timer {
    return this.deps.clock.after(delayMs, async () => {
      const isNeeded = await this.#needsFleet();
      if (!isNeeded && this.#fleet.isReading) {
        this.#fleet.stop();
        this.#fleetReadMs = this.deps.clock.nowMs();
      }
      this.#review = this.#isActive && isNeeded ? this.#reviewLater() : undefined;
    });
  }

  async #needsFleet(): Promise<boolean> {
    if (!this.#fleet.isReading) return true;
    for (const [group, checked] of this.#groups) {
      // The report of a crashed instance outlives its membership, so the count alone could hide a member without one.
      const reporting = new Set(this.#service.announced.instancesOf(group));
      if (this.#fleet.announced.instancesOf(group).some((instance) => !reporting.has(instance))) return true;
      await this.#count(group, checked);
      if (!checked.isReported) return true;
    }
    return false;
  }
}
