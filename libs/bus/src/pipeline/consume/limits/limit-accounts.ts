import { type Clock, sleep } from '@trunkline/kernel';
import type { GlobalSpend, RatePermit } from '../../../core/engine.js';

/**
 * A run may start while the limit's debt is at most the slack, which keeps round trips and timers from wasting capacity.
 * The slack is `maxMs`, or `periodShare` of the period if that is less.
 */
const SLACK = { maxMs: 1_000, periodShare: 0.1 };
/**
 * A handler's usage is averaged over a horizon that spans several of the longest recent spends, and at least several
 * slacks. A shorter one would forget an expensive run before the others have had their share. A longer one would let a
 * handler that has just started keep the others waiting. The horizon shrinks by `shrinkRate` of the time that passes.
 */
const HORIZON = { spends: 4, shrinkRate: 0.5 };
/** After a refusal with a longer wait, the server is asked whether a hold is the cause, so that health can name it. */
const LONG_WAIT_MS = 1_000;
const HOLD_RETRY_MS = 1_000;
/** The number of remembered names. Past it, the least recently used one is forgotten, and only the server has its state. */
const NAMES_MAX = 10_000;

/** What one handler knows about one name of its limit. Times are monotonic. */
interface Account {
  /** The server grants no permit before this time, so none is requested. */
  readyAtMs: number;
  heldUntilMs: number;
  isStoringHold: boolean;
  /** What the handler has spent since `usedSinceMs`. Each spend moves that time to one horizon ago, at the same average. */
  usedMs: number;
  usedSinceMs: number;
  /** The horizon as of `horizonAtMs`. */
  horizonMs: number;
  horizonAtMs: number;
}

export interface AccountDependencies {
  readonly clock: Clock;
  /** The limit's period. 0 if the limit has no numbers. */
  readonly perMs: number;
  readonly spend: (spend: Omit<GlobalSpend, 'group'>) => Promise<RatePermit>;
}

/**
 * One handler's requests to a named limit. For each name of `rate.by`, the server keeps a debt in milliseconds, which
 * runs raise and time pays off. A run starts first and pays afterwards, so an expensive run gets its turn as soon as a
 * cheap one would.
 *
 * A hold raises the debt too. The server cannot tell the two apart, so a hold is also stored under a second name.
 */
export class LimitAccounts {
  readonly slackMs: number;
  readonly #accounts = new Map<string, Account>();
  readonly #closing = new AbortController();

  constructor(private readonly deps: AccountDependencies) {
    this.slackMs = Math.min(SLACK.maxMs, deps.perMs * SLACK.periodShare);
  }

  /** The remaining time of each hold that this handler knows of. */
  get holdsMs(): number[] {
    const nowMs = this.deps.clock.monotonicMs();
    return Array.from(this.#accounts.values(), ({ heldUntilMs }) => heldUntilMs - nowMs).filter((ms) => ms > 0);
  }

  /** The time until a request for a permit may succeed. */
  waitMs(name: string): number {
    const { readyAtMs, heldUntilMs } = this.#accountOf(name);
    return Math.max(0, Math.max(readyAtMs, heldUntilMs) - this.deps.clock.monotonicMs());
  }

  /** Spends `spendMs` if a run may start now. */
  async acquire(name: string, spendMs: number): Promise<RatePermit> {
    const { isAcquired, nextMs } = await this.#spend(name, spendMs, 'try');
    const isHeld = this.#accountOf(name).heldUntilMs > this.deps.clock.monotonicMs();
    // In an outage, the next request for a permit reports the error.
    if (!isAcquired && !isHeld && nextMs > LONG_WAIT_MS) this.isHeld(name).catch(() => {});
    return { isAcquired: isAcquired && !isHeld, nextMs: this.waitMs(name) };
  }

  /** Spends `spendMs` for a run that already has its permit. */
  async charge(name: string, spendMs: number): Promise<void> {
    if (spendMs > 0) await this.#spend(name, spendMs, 'charge');
  }

  /** Whether any process holds the name. */
  async isHeld(name: string): Promise<boolean> {
    const [{ clock, spend }, account] = [this.deps, this.#accountOf(name)];
    const { nextMs } = await spend({ name: `held/${name}`, spendMs: 0, slackMs: 0, mode: 'try' });
    if (nextMs > 0) account.heldUntilMs = Math.max(account.heldUntilMs, clock.monotonicMs() + nextMs);
    return account.heldUntilMs > clock.monotonicMs();
  }

  /** Holds the name in this handler immediately, and then on the server. Returns false if it was already held. */
  hold(name: string, holdMs: number): boolean {
    const [account, nowMs] = [this.#accountOf(name), this.deps.clock.monotonicMs()];
    const isNew = account.heldUntilMs <= nowMs;
    account.heldUntilMs = Math.max(account.heldUntilMs, nowMs + holdMs);
    if (!account.isStoringHold) void this.#storeHold(name, account);
    return isNew;
  }

  close(): void {
    this.#closing.abort();
  }

  /** Retries for as long as the hold lasts, so that other processes also get a hold that began during a failover. */
  async #storeHold(name: string, account: Account): Promise<void> {
    const [{ clock, spend }, { signal }] = [this.deps, this.#closing];
    account.isStoringHold = true;
    for (let storedUntilMs = -Infinity; storedUntilMs < account.heldUntilMs;) {
      const untilMs = account.heldUntilMs;
      const spendMs = Math.floor(untilMs - clock.monotonicMs());
      if (spendMs <= 0) break;
      try {
        await Promise.all([
          spend({ name: `held/${name}`, spendMs, slackMs: 0, mode: 'hold' }),
          spend({ name: `paid/${name}`, spendMs, slackMs: this.slackMs, mode: 'hold' }),
        ]);
        storedUntilMs = untilMs;
      } catch {
        await sleep(clock, HOLD_RETRY_MS, signal);
        if (signal.aborted) break;
      }
    }
    account.isStoringHold = false;
  }

  async #spend(name: string, spendMs: number, mode: 'try' | 'charge'): Promise<RatePermit> {
    const [{ clock, perMs, spend }, account] = [this.deps, this.#accountOf(name)];
    // The more a handler has used, the less slack it gets. While handlers compete, the debt therefore reaches the slack of
    // the one that has used least first, and they share by cost. Equal turns would leave a cheap queue almost nothing.
    const slackMs = this.slackMs / (1 + this.#usageOf(account));
    const permit = await spend({ name: `paid/${name}`, spendMs, slackMs, mode });
    const nowMs = clock.monotonicMs();
    account.readyAtMs = Math.max(account.readyAtMs, nowMs + permit.nextMs);
    // The wait for the next permit shows the spends of other handlers too.
    const longestMs = Math.min(perMs, Math.max(this.slackMs, spendMs, permit.nextMs));
    const shrunkMs = account.horizonMs - (nowMs - account.horizonAtMs) * HORIZON.shrinkRate;
    const horizonMs = Math.max(shrunkMs, longestMs * HORIZON.spends);
    Object.assign(account, { horizonMs, horizonAtMs: nowMs });
    if (permit.isAcquired && spendMs > 0)
      Object.assign(account, { usedMs: this.#usageOf(account) * horizonMs + spendMs, usedSinceMs: nowMs - horizonMs });
    return permit;
  }

  /**
   * The share of the limit that the handler has used recently. It includes all time since the handler's last spend, because
   * with many processes, an expensive handler's turns are further apart than the horizon.
   */
  #usageOf({ usedMs, usedSinceMs }: Account): number {
    return usedMs / (this.deps.clock.monotonicMs() - usedSinceMs);
  }

  #accountOf(name: string): Account {
    const account = this.#accounts.get(name) ?? {
      readyAtMs: -Infinity,
      heldUntilMs: -Infinity,
      isStoringHold: false,
      usedMs: 0,
      usedSinceMs: -Infinity,
      horizonMs: 0,
      horizonAtMs: -Infinity,
    };
    this.#accounts.delete(name);
    this.#accounts.set(name, account);
    if (this.#accounts.size > NAMES_MAX) this.#accounts.delete(this.#accounts.keys().next().value!);
    return account;
  }
}
