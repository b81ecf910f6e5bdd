import type { BusContext } from '../core/context.js';
import type { BusEngine, RatePermit } from '../core/engine.js';
import { TrunklineError, unsupportedFeature } from '../core/error.js';
import type { Batched, RateLimit, WorkOptions } from '../core/handler-options.js';
import { SlidingWindowRates } from '../engine-kit/sliding-window-rates.js';
import { ConcurrencyLimiter } from './concurrency-limiter.js';
import { RateLimiter } from './rate-limiter.js';

export type LimitDependencies = Pick<BusContext, 'engine' | 'clock' | 'random' | 'logger' | 'limits'>;

/** The rate and concurrency limits of one handler. */
export interface HandlerLimits {
  readonly rate: RateLimiter | undefined;
  readonly permits: ConcurrencyLimiter | undefined;
  /** See `SubscriptionOptions`. */
  readonly waitingMax: number | undefined;
  /** Throws `UNSUPPORTED` if the engine lacks a feature that the limits need. Call it once the engine has started. */
  readonly checkFeatures: () => void;
}

/** Consumers with the same value count against the same limits. */
export interface SharedLimits {
  /** The name under which the engine keeps global limits. */
  readonly group: string;
  /** The permits of a rate limit within this process. */
  readonly windows: SlidingWindowRates;
}

const GLOBAL_CONCURRENCY_MAX = 100_000;

/** Throws `MISUSE` for an invalid limit, and `UNSUPPORTED` if the engine is already known to lack a feature. */
export function createHandlerLimits(
  deps: LimitDependencies,
  handlerName: string,
  group: string,
  options: WorkOptions & Partial<Batched>,
  shared: SharedLimits = { group, windows: new SlidingWindowRates() },
): HandlerLimits {
  const checkFeatures = (): void => requireFeatures(deps.engine, handlerName, options);
  if (deps.engine.capabilities.negotiates !== true) checkFeatures();
  return {
    rate: options.rate && createRateLimiter(deps, handlerName, shared, options.rate),
    permits: createConcurrencyLimiter(deps, handlerName, shared.group, options),
    waitingMax: waitingLimit(options, deps.limits.concurrency),
    checkFeatures,
  };
}

function requireFeatures(engine: BusEngine, handlerName: string, { rate, globalConcurrency }: WorkOptions): void {
  const { rates, permits } = engine.capabilities;
  if (rate?.global === true && rates === undefined)
    throw unsupportedFeature(engine, handlerName, 'rate: { global: true }', 'globalRates');
  if (globalConcurrency !== undefined && permits === undefined)
    throw unsupportedFeature(engine, handlerName, 'the option globalConcurrency', 'globalConcurrency');
}

/**
 * A worker leases only the jobs that it can start soon, and leaves the rest to other workers: those that its rate
 * allows within a second, or one for each permit. With `by` it must look past waiting jobs, because later ones may have
 * permits.
 */
function waitingLimit(
  { rate, globalConcurrency, concurrency }: WorkOptions,
  defaultConcurrency: number,
): number | undefined {
  if (rate?.by !== undefined) return undefined;
  const byRate = rate === undefined ? Infinity : Math.min(1_000, Math.ceil((rate.count * 1_000) / rate.perMs));
  if (globalConcurrency === undefined) return rate && byRate;
  return Math.min(byRate, globalConcurrency, concurrency ?? defaultConcurrency);
}

function createRateLimiter(
  deps: LimitDependencies,
  handlerName: string,
  { group, windows }: SharedLimits,
  limit: RateLimit,
): RateLimiter {
  const { engine, clock, logger } = deps;
  const { count, perMs } = limit;
  if (limit.global === true) {
    const acquire = (name: string): Promise<RatePermit> =>
      engine.capabilities.rates!.acquire({ group, name, count, perMs });
    return new RateLimiter(limit, { handlerName, clock, logger, acquire });
  }
  const acquire = (name: string): RatePermit => windows.acquire({ group, name, count, perMs }, clock.monotonicMs());
  return new RateLimiter(limit, { handlerName, clock, logger, acquire });
}

function createConcurrencyLimiter(
  { engine, clock, random, logger, limits }: LimitDependencies,
  handlerName: string,
  group: string,
  { globalConcurrency: limit, concurrency = limits.concurrency, batch }: WorkOptions & Partial<Batched>,
): ConcurrencyLimiter | undefined {
  if (limit === undefined) return undefined;
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= GLOBAL_CONCURRENCY_MAX)) {
    const detail = `globalConcurrency must be an integer from 1 to ${GLOBAL_CONCURRENCY_MAX}, got ${limit}`;
    throw new TrunklineError('MISUSE', `${handlerName}: ${detail}`);
  }
  if (batch !== undefined) {
    throw new TrunklineError(
      'MISUSE',
      `${handlerName}: globalConcurrency cannot be combined with batch; omit one of them`,
    );
  }
  return new ConcurrencyLimiter({
    handlerName,
    holderId: random.uuid(),
    limit,
    concurrency,
    clock,
    logger,
    update: (update) => engine.capabilities.permits!.update({ group, ...update }),
  });
}
