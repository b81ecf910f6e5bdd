import { randomUUID } from 'node:crypto';
import { TrunklineError } from '@trunkline/bus/engine';
import { ExponentialBackoff, type Timer } from '@trunkline/kernel';
import type { RedisContext } from '../context.js';
import type { Notifications } from './notifications.js';

const CHECK_BACKOFF = { initialMs: 50, maxMs: 2_000 } as const;
/** How often in a row connections are replaced. It is lower until one check has passed, as none does behind some proxies. */
const MAX_REPLACEMENTS = { unproven: 2, proven: 10 } as const;
/** A replica rejects it with `READONLY`, which makes its connection reconnect. */
const REQUIRE_PRIMARY = '#!lua flags=allow-oom\nreturn 1';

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
  #timer: Timer | undefined;
  /** Counts the connects. A check that one interrupts proves nothing. */
  #connects = 0;
  #replacements = 0;
  #isProven = false;
  #isChecking = false;
  #isClosed = false;

  constructor(private readonly deps: Dependencies) {}

  start(): void {
    const { writes, reads, replicas, notifications, presence } = this.deps;
    for (const subscriber of [notifications, presence]) reads.onFailover(() => subscriber.reconnect());
    // A cluster has no single primary, and `ReplicaWait` keeps its connections together.
    if (reads.client.isCluster || replicas !== undefined) return;
    // The next request reports an outage.
    writes.client.on('ready', () => void this.#requirePrimary().catch(() => {}));
    reads.client.on('ready', () => this.#connected());
    for (const subscriber of [notifications, presence]) subscriber.onReconnect(() => this.#connected());
    this.#connected();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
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
    await this.#requirePrimary();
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

  #requirePrimary(): Promise<unknown> {
    return this.deps.reads.command('eval', [REQUIRE_PRIMARY, 0]);
  }
}
