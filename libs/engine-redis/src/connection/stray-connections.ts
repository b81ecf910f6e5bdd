import { randomUUID } from 'node:crypto';
import { type OutageLog, TrunklineError } from '@trunkline/bus/engine';
import { ExponentialBackoff, type Timer } from '@trunkline/kernel';
import type { RedisContext } from '../context.js';
import { isReplicaError } from '../errors.js';
import type { Connection } from './connection.js';
import type { Notifications } from './notifications.js';

const CHECK_BACKOFF = { initialMs: 50, maxMs: 2_000 } as const;
/**
 * How many times in a row the subscriber connections are replaced before the check gives up. The lower limit applies
 * until one check has passed, because behind some proxies no check ever passes.
 */
const MAX_REPLACEMENTS = { unproven: 2, proven: 10 } as const;
/**
 * A Lua script that does nothing, but counts as a write. A replica rejects it with `READONLY`, which makes the
 * connection that sent it reconnect.
 */
const REQUIRE_PRIMARY = '#!lua flags=allow-oom\nreturn 1';
const NO_PRIMARY = 'its address leads to a replica';

type Dependencies = Pick<
  RedisContext,
  'settings' | 'keys' | 'writes' | 'reads' | 'replicas' | 'notifications' | 'presence'
>;

/**
 * Finds and replaces the connections that are still on the old primary after a failover has moved its address to the
 * new one.
 *
 * Only a connection that writes notices a failover by itself. If a pub/sub connection is on another server than the
 * `reads` connection, the Lua scripts do not see its subscriptions. The process then cannot call or respond, and its
 * workers count as crashed. The connections can end up on different servers only when one of them connects, so a check
 * follows each connect, and an idle process sends no checks.
 */
export class StrayConnections {
  readonly #backoff = new ExponentialBackoff(CHECK_BACKOFF);
  /** The connections that reconnected after a `READONLY` error, and reached a replica again. */
  readonly #onReplica = new Set<Connection>();
  #timer: Timer | undefined;
  /**
   * How often the connections have connected. If that changes during a check, one may have moved to another server, so
   * the check's result is ignored.
   */
  #connects = 0;
  #replacements = 0;
  #isProven = false;
  #isChecking = false;
  #isClosed = false;

  constructor(
    private readonly deps: Dependencies,
    private readonly outages: OutageLog,
  ) {}

  get whyUnreachable(): string | undefined {
    return this.#onReplica.size === 0 ? undefined : `${this.#primary} is unreachable: ${NO_PRIMARY}`;
  }

  get #primary(): string {
    return `the primary of Redis at ${this.deps.settings.where}`;
  }

  start(): void {
    const { writes, reads, replicas, notifications, presence } = this.deps;
    // After a failover, `presence` is not reconnected unconditionally, because other workers may mistake its absence
    // for a crash. The check replaces it only if it is on the wrong server.
    reads.onFailover(() => notifications.reconnect());
    // A cluster has no single primary, and `ReplicaWait` keeps its connections together.
    if (reads.client.isCluster || replicas !== undefined) return;
    for (const connection of [writes, reads]) connection.onFailover(() => void this.#checkRole(connection));
    // When `writes` connects, make `reads` leave a replica too. An error is ignored, because the next request reports
    // any outage.
    writes.client.on('ready', () => void requirePrimary(reads).catch(() => {}));
    reads.client.on('ready', () => this.#connected());
    for (const subscriber of [notifications, presence]) subscriber.onReconnect(() => this.#connected());
    this.#connected();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /**
   * Checks whether a connection has reached a primary, and updates health. On a replica, the check itself causes
   * another reconnect and thus another check, so the end of the outage is noticed without a send.
   */
  async #checkRole(connection: Connection): Promise<void> {
    const isReplica = await requirePrimary(connection).then(() => false, isReplicaError);
    if (this.#isClosed) return;
    if (isReplica) this.#onReplica.add(connection);
    else this.#onReplica.delete(connection);
    if (this.#onReplica.size > 0) this.outages.unreachable(this.#primary, NO_PRIMARY);
    else this.outages.reachable(this.#primary);
  }

  #connected(): void {
    this.#connects += 1;
    if (!this.#isChecking) this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    if (this.#isClosed) return;
    this.#isChecking = true;
    this.#timer = this.deps.settings.clock.after(this.#backoff.next(), () => void this.#run());
  }

  async #run(): Promise<void> {
    const connects = this.#connects;
    // A permanent error ends the checks, as when the Redis user may not subscribe or count subscribers.
    const isSettled = await this.#check(connects).catch((reason: unknown) => !TrunklineError.from(reason).retriable);
    if (!isSettled || connects !== this.#connects) return this.#scheduleCheck();
    this.#isChecking = false;
    this.#replacements = 0;
    this.#backoff.reset();
  }

  /**
   * Reconnects the pub/sub connections that the server of `reads` cannot see. Resolves with true if no further check is
   * needed, because all are visible or the limit of replacements is reached.
   */
  async #check(connects: number): Promise<boolean> {
    const { reads, notifications, presence } = this.deps;
    const strays: Notifications[] = [];
    for (const subscriber of [notifications, presence])
      if (!(await this.#isVisible(subscriber))) strays.push(subscriber);
    if (connects !== this.#connects) return false;
    this.#isProven ||= strays.length === 0;
    if (strays.length === 0) return true;
    await requirePrimary(reads);
    if (this.#replacements === MAX_REPLACEMENTS[this.#isProven ? 'proven' : 'unproven']) return true;
    // If even the replaced pub/sub connections are invisible, `reads` is the stray one: the address has moved, but the
    // old primary is not demoted yet.
    if (this.#replacements > 0 && this.#isProven) reads.reconnect();
    this.#replacements += 1;
    for (const subscriber of strays) subscriber.reconnect();
    return false;
  }

  #isVisible(subscriber: Notifications): Promise<boolean> {
    const { keys, reads } = this.deps;
    const channel = keys.member(randomUUID());
    return subscriber.whileSubscribed(channel, async () => {
      const [, count] = (await reads.command('pubsub', ['numsub', channel])) as readonly unknown[];
      return count !== 0;
    });
  }
}

function requirePrimary(connection: Connection): Promise<unknown> {
  return connection.command('eval', [REQUIRE_PRIMARY, 0]);
}
