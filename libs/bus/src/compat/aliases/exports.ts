// The earlier names of this package. Deprecated members and options are declared beside their replacements.
import { type Clock, ExponentialBackoff, sleep } from '@trunkline/kernel';
import type * as api from '../../api.js';
import { DEFAULT_BUS_LIMITS, RENAMED_LIMITS } from '../../core/options/limits.js';
import * as engine from '../../engine.js';
import { SendBatcher } from '../../internal.js';

/** @deprecated Use `BusApi`. */
export type BusVerbs = api.BusApi;
/** @deprecated Use `RegisteredHandler`. */
export type HandlerLane = api.RegisteredHandler;
/** @deprecated Use `HandlerHealth`. */
export type LaneHealth = api.HandlerHealth;
/** @deprecated Use `BusMetrics`. */
export type BusFigures = api.BusMetrics;
/** @deprecated Use `HandlerMetrics`. */
export type HandlerFigures = api.HandlerMetrics;
/** @deprecated Use `SendMetrics`. */
export type SendFigures = api.SendMetrics;

export {
  /** @deprecated Import `IdleWaiter` from `@trunkline/bus/engine`. */
  IdleWaiter as Emptiness,
  /** @deprecated Import `waitAtMost` from `@trunkline/bus/engine`. */
  waitAtMost as within,
  /** @deprecated Import `DispatcherEvents` from `@trunkline/bus/engine`. */
  type DispatcherEvents,
  /** @deprecated Import `DispatcherOptions` from `@trunkline/bus/engine`. */
  type DispatcherOptions,
  /** @deprecated Import `AssignedPartition` from `@trunkline/bus/engine`. */
  type AssignedPartition,
  /** @deprecated Import `PartitionDispatcher` from `@trunkline/bus/engine`. */
  PartitionDispatcher,
  /** @deprecated Import `engineLogger` from `@trunkline/bus/engine`. */
  engineLogger,
  /** @deprecated Import `HistoryWatch` from `@trunkline/bus/engine`. */
  HistoryWatch,
  /** @deprecated Import `historyOffset` from `@trunkline/bus/engine`. */
  historyOffset,
  /** @deprecated Import `fnv1a` from `@trunkline/bus/engine`. */
  fnv1a as hashOf,
  /** @deprecated Import `OffsetRange` from `@trunkline/bus/engine`. */
  type OffsetRange,
  /** @deprecated Import `PendingRetry` from `@trunkline/bus/engine`. */
  type PendingRetry,
  /** @deprecated Import `Progress` from `@trunkline/bus/engine`. */
  type Progress,
  /** @deprecated Import `PublishCall` from `@trunkline/bus/engine`. */
  PublishCall,
  /** @deprecated Import `readHistory` from `@trunkline/bus/engine`. */
  readHistory,
  /** @deprecated Import `SlidingWindowRates` from `@trunkline/bus/engine`. */
  SlidingWindowRates as RecentPlaces,
  /** @deprecated Import `RedeliverAfter` from `@trunkline/bus/engine`. */
  RedeliverAfter,
  /** @deprecated Import `RedeliverOptions` from `@trunkline/bus/engine`. */
  type RedeliverOptions,
  /** @deprecated Import `PublishFailed` from `@trunkline/bus/engine`. */
  PublishFailed,
  /** @deprecated Import `isPromise` from `@trunkline/bus/engine`. */
  isPromise,
  /** @deprecated Import `Dedupe` from `@trunkline/bus/engine`. */
  type Dedupe,
  /** @deprecated Import `Failures` from `@trunkline/bus/engine`. */
  type Failures,
  /** @deprecated Import `DeliveryTransaction` from `@trunkline/bus/engine`. */
  type DeliveryTransaction,
  /** @deprecated Import `ChannelSpec` from `@trunkline/bus/engine`. */
  type ChannelSpec,
  /** @deprecated Import `SubscriptionMode` from `@trunkline/bus/engine`. */
  type SubscriptionMode,
  /** @deprecated Import `HistoryMode` from `@trunkline/bus/engine`. */
  type HistoryMode,
  /** @deprecated Import `HistoryPoint` from `@trunkline/bus/engine`. */
  type HistoryPoint,
  /** @deprecated Import `SubscriptionOptions` from `@trunkline/bus/engine`. */
  type SubscriptionOptions,
  /** @deprecated Import `Deliver` from `@trunkline/bus/engine`. */
  type Deliver,
  /** @deprecated Import `SubscriptionStatus` from `@trunkline/bus/engine`. */
  type SubscriptionStatus,
  /** @deprecated Import `Subscription` from `@trunkline/bus/engine`. */
  type Subscription,
  /** @deprecated Import `GlobalRate` from `@trunkline/bus/engine`. */
  type GlobalRate,
  /** @deprecated Import `RatePlace` from `@trunkline/bus/engine`. */
  type RatePlace,
  /** @deprecated Import `EngineStartOptions` from `@trunkline/bus/engine`. */
  type EngineStartOptions,
} from '../../engine.js';
export {
  /** @deprecated Import `SendCallback` from `@trunkline/bus/internal`. */
  type SendCallback as Sent,
} from '../../internal.js';

type RenamedLimit = keyof typeof RENAMED_LIMITS;
type AddedLimit = 'connectWaitMs' | 'validationTimeoutMs' | 'claimBlockingMs';

/** @deprecated Use `BusLimits`. */
export type Limits = Readonly<Record<RenamedLimit, number>> &
  Omit<api.BusLimits, (typeof RENAMED_LIMITS)[RenamedLimit] | AddedLimit> &
  Partial<Pick<api.BusLimits, AddedLimit>>;

/** @deprecated Use `DEFAULT_BUS_LIMITS`. */
export const DEFAULT_LIMITS: Limits = withEarlierNames(DEFAULT_BUS_LIMITS);

/** @deprecated Import `resolveLimits` from `@trunkline/bus/engine`. */
export function limitsOf(...given: Parameters<typeof engine.resolveLimits>): Limits {
  return withEarlierNames(engine.resolveLimits(...given));
}

function withEarlierNames(limits: api.BusLimits): Limits {
  const earlier = new Map<string, string>(Object.entries(RENAMED_LIMITS).map(([old, current]) => [current, old]));
  const entries = Object.entries(limits).map(([name, value]) => [earlier.get(name) ?? name, value]);
  return Object.freeze(Object.fromEntries(entries) as Limits);
}

/** @deprecated Import `SendBatcher` from `@trunkline/bus/internal`. */
export class Outbox extends SendBatcher {
  constructor(
    readonly engine: Pick<api.BusEngine, 'publish'>,
    readonly limits: Limits,
  ) {
    super(engine, {
      maxMessageBytes: limits.messageBytesMax,
      maxPendingSends: limits.sendsPendingMax,
      maxPendingSendBytes: limits.sendBytesPendingMax,
    });
  }
}

/** @deprecated Use `ExponentialBackoff` and `sleep` from `@trunkline/kernel`. */
export class GrowingPause {
  readonly #backoff = new ExponentialBackoff({ initialMs: 20, maxMs: 1_000 });
  #sleeping: AbortController | undefined;

  constructor(private readonly clock: Clock) {}

  reset(): void {
    this.#backoff.reset();
  }

  pause(): Promise<void> {
    return this.sleep(this.#backoff.next());
  }

  sleep(delayMs: number): Promise<void> {
    this.#sleeping = new AbortController();
    return sleep(this.clock, delayMs, this.#sleeping.signal);
  }

  wake(): void {
    this.#sleeping?.abort();
  }
}
