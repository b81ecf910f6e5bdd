import { randomUUID } from 'node:crypto';
import { type OutageLog, TrunklineError } from '@trunkline/bus/engine';
import { ExponentialBackoff, type Timer } from '@trunkline/kernel';
import type { RedisContext } from '../context.js';
import { isReplicaError } from '../errors.js';
import type { Connection } from './connection.js';
import type { Notifications } from './notifications.js';

const CHECK_BACKOFF = { initialMs: 50, maxMs: 2_000 } as const;
/** How often in a row connections are replaced. It is lower until one check has passed, as none does behind some proxies. */
const MAX_REPLACEMENTS = { unproven: 2, proven: 10 } as const;
/** A replica rejects it with `READONLY`, which makes its connection reconnect. */
const REQUIRE_PRIMARY = '#!lua flags=allow-oom\nreturn 1';
const NO_PRIMARY = 'its address leads to a replica';

type Dependencies = Pick<
  RedisContext,
  'settings' | 'keys' | 'writes' | 'reads' | 'replicas' | 'notifications' | 'presence'
>;

/**
 * Finds the connections that have stayed on the old primary after its address has moved to the new one.
 *
 * Only a connection that writes notices that by itself. A subscriber on another server than `reads` is invisible to the
 * scripts: the process then cannot call or respond, and its workers count as crashed. Connections can only part when one
 * of them connects, so each connect is followed by a check, and an idle process sends none.
 */
export class StrayConnections {
  readonly #backoff = new ExponentialBackoff(CHECK_BACKOFF);
  /** The connections that have left a replica, only to find one again. */
  readonly #onReplica = new Set<Connection>();
  #timer: Timer | undefined;
  /** Counts the connects. A check that one interrupts proves nothing. */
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
    // The check below replaces `presence` only if it must, because other workers may take its absence for a crash.
    reads.onFailover(() => notifications.reconnect());
    // A cluster has no single primary, and `ReplicaWait` keeps its connections together.
    if (reads.client.isCluster || replicas !== undefined) return;
    for (const connection of [writes, reads]) connection.onFailover(() => void this.#checkRole(connection));
    // The next request reports an outage.
    writes.client.on('ready', () => void requirePrimary(reads).catch(() => {}));
    reads.client.on('ready', () => this.#connected());
    for (const subscriber of [notifications, presence]) subscriber.onReconnect(() => this.#connected());
    this.#connected();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** On a replica this causes the next reconnect, so the end of the outage is noticed without a send. */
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
    // A user who may not subscribe or count subscribers cannot check.
    const isSettled = await this.#check(connects).catch((reason: unknown) => !TrunklineError.from(reason).retriable);
    if (!isSettled || connects !== this.#connects) return this.#scheduleCheck();
    this.#isChecking = false;
    this.#replacements = 0;
    this.#backoff.reset();
  }

  /** Resolves with whether nothing is left to do. */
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
    // If new subscribers are invisible too, the address has moved before the old primary was demoted.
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
