import { type Timer, asError } from '@trunkline/kernel';
import { withoutSubscriber } from '../../connection/subscribers.js';
import type { RedisContext } from '../../context.js';
import { HEARTBEAT, REMOVE_MEMBER } from './scripts.js';

const HEARTBEAT_MS = 500;
/** A member without a heartbeat for this long is checked for a connection. */
const SILENT_MS = 750;
/** A silent member that has no connection for this long has crashed. It is longer than the reconnect backoff. */
const DISCONNECTED_MS = 1_400;
/** After an outage of its own, a member leaves the others this long to come back too. */
const OUTAGE_GRACE_MS = 5_000;

export interface PresenceOptions {
  readonly channel: string;
  readonly group: string;
  readonly member: string;
  /** Ends or shortens the leases of a member that has crashed or lost its connections. It is called again if it rejects. */
  readonly crashed: (member: string) => Promise<void>;
}

/**
 * Registers a member of a leasing group, and detects crashed members long before their leases expire. Each member
 * subscribes to a pub/sub channel of its own, which Redis drops when the process dies. A member with a blocked event
 * loop keeps that subscription, and one that reconnects resumes its heartbeats, so both keep their jobs.
 */
export class Presence {
  readonly #keys: readonly [members: string, heartbeats: string];
  /** Since when each silent member has had no connection, on the monotonic clock. */
  #disconnected = new Map<string, number>();
  #graceUntilMs = 0;
  #timer: Timer | undefined;
  #unlisten: (() => void) | undefined;
  #isStopped = false;
  #lastError: string | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly options: PresenceOptions,
  ) {
    const { channel, group } = options;
    this.#keys = [context.keys.members(channel, group), context.keys.heartbeats(channel, group)];
  }

  get lastError(): string | undefined {
    return this.#lastError;
  }

  async start(): Promise<void> {
    this.#unlisten = await this.context.presence.listen(this.#channelOf(this.options.member), () => {});
    if (this.#isStopped) return this.#unlisten();
    await this.#heartbeat();
    this.#scheduleHeartbeat();
  }

  /** Never rejects: the membership also expires by itself. */
  async leave(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#unlisten?.();
    await this.context.reads.run(REMOVE_MEMBER, this.#keys, [this.options.member]).catch(() => {});
  }

  #channelOf(member: string): string {
    return `${this.#keys[1]}:${member}`;
  }

  #scheduleHeartbeat(): void {
    const { clock, jobLeaseMs } = this.context.settings;
    if (!this.#isStopped) this.#timer = clock.after(Math.min(HEARTBEAT_MS, jobLeaseMs / 3), () => void this.#tick());
  }

  async #tick(): Promise<void> {
    try {
      await this.#heartbeat();
      this.#lastError = undefined;
    } catch (reason) {
      this.#lastError = asError(reason).message;
      this.#disconnected.clear();
      this.#graceUntilMs = this.context.settings.clock.monotonicMs() + OUTAGE_GRACE_MS;
    }
    this.#scheduleHeartbeat();
  }

  async #heartbeat(): Promise<void> {
    const { reads, settings } = this.context;
    const args = [this.options.member, settings.jobLeaseMs, SILENT_MS];
    const silent = (await reads.run(HEARTBEAT, this.#keys, args)) as readonly string[];
    const absent = await this.#withoutConnection(silent);
    const nowMs = settings.clock.monotonicMs();
    this.#disconnected = new Map(absent.map((member) => [member, this.#disconnected.get(member) ?? nowMs]));
    for (const [member, sinceMs] of this.#disconnected) {
      if (nowMs - sinceMs < DISCONNECTED_MS || nowMs < this.#graceUntilMs) continue;
      await this.options.crashed(member);
      await reads.run(REMOVE_MEMBER, this.#keys, [member]);
    }
  }

  async #withoutConnection(members: readonly string[]): Promise<readonly string[]> {
    const channels = members.map((member) => this.#channelOf(member));
    const absent = await withoutSubscriber(this.context.reads, channels);
    return members.filter((member) => absent.includes(this.#channelOf(member)));
  }
}
