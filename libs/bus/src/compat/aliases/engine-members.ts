import type { BusEngine, EngineAdmin, EngineCapabilities } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { lacksFeature } from './missing-features.js';
import type { DeprecatedMembers, EngineFeatures, RatePlace } from './engine-types.js';

type Aliases = {
  readonly [Name in keyof DeprecatedMembers]?: (engine: BusEngine) => DeprecatedMembers[Name] | undefined;
};

const VALUES = {
  features: featuresOf,
  messageBytesMax: ({ capabilities }) => capabilities.maxMessageBytes,
  emptyGroupMs: ({ capabilities }) => capabilities.members?.emptyGroupMs,
  canRetryStart: ({ capabilities }) => capabilities.retriableStart,
  negotiatesTransactions: ({ capabilities }) => capabilities.negotiates,
  isolatesDeliveries: (engine) =>
    engine.capabilities.runtime !== undefined && !lacksFeature(engine, 'isolatesDeliveries'),
  runtime: ({ capabilities }) => capabilities.runtime,
  createsChannels: ({ capabilities }) => capabilities.createsChannels === true,
} satisfies Aliases;

/** A wrapper may bind these before `start`, so each call looks its capability up. */
const METHODS = {
  members: always(({ members }) => members?.count, 'members'),
  lag: always(({ lag }) => lag, 'lag'),
  takePlace: always(
    ({ rates }) =>
      rates &&
      (async (...given: Parameters<typeof rates.acquire>): Promise<RatePlace> => {
        const { isAcquired, nextMs } = await rates.acquire(...given);
        return { isTaken: isAcquired, nextMs };
      }),
    'rates',
  ),
  updatePermits: always(({ permits }) => permits?.update, 'permits'),
  partitionCount: ifPresent(({ partitionCount }) => partitionCount),
  listChannels: ifPresent(({ listChannels }) => listChannels),
  shutdownStarted: ifPresent(({ shutdownStarted }) => shutdownStarted),
  plan: ifPresent(({ admin }) => admin?.plan),
  inspect: ifPresent(({ admin }) => admin?.inspect),
  offsetRanges: ifPresent(({ admin }) => admin?.offsetRanges),
  migrateToLeases: ifPresent(({ admin }) => admin?.migrateToLeases),
  migrateToPartitions: ifPresent(({ admin }) => admin?.migrateToPartitions),
} satisfies Aliases &
  Record<
    Exclude<Exclude<keyof EngineAdmin, 'deniedSubscribers'>, 'plansJobStore' | 'moveGroup' | 'workChannels'>,
    unknown
  >;

/** Computes each deprecated member from an engine's capabilities. The same capabilities give the identical value. */
export const ALIASES: Required<Aliases> = { ...VALUES, ...METHODS };

/** The base class of Trunkline's own engines. It gives them the deprecated members. */
export const EngineWithAliases = class {
  constructor() {
    // The values are own properties and the methods are inherited, so a spread of an engine copies only the values.
    for (const [name, read] of Object.entries(VALUES)) if (!(name in this)) defineAlias(this, name, read, true);
  }

  static {
    for (const [name, read] of Object.entries(METHODS)) defineAlias(this.prototype, name, read, false);
  }
} as new () => DeprecatedMembers;

/** A subclass or a test may replace the member, like any other property. */
function defineAlias(owner: object, name: string, read: (engine: BusEngine) => unknown, enumerable: boolean): void {
  Object.defineProperty(owner, name, {
    enumerable,
    configurable: true,
    get(this: BusEngine) {
      return read(this);
    },
    set(this: BusEngine, value: unknown) {
      Object.defineProperty(this, name, { value, enumerable: true, configurable: true, writable: true });
    },
  });
}

type Find<Args extends unknown[], Result> = (
  capabilities: EngineCapabilities,
) => ((...args: Args) => Result) | undefined;

function always<Args extends unknown[], Result>(
  find: Find<Args, Promise<Result>>,
  capability: keyof EngineCapabilities,
): () => (...args: Args) => Promise<Result> {
  async function method(this: BusEngine, ...args: Args): Promise<Result> {
    const found = find(this.capabilities);
    if (found !== undefined) return await found(...args);
    const orStopped = this.capabilities.negotiates ? ', or has not started' : '';
    throw new TrunklineError('UNSUPPORTED', `the ${this.name} engine lacks the ${capability} capability${orStopped}`);
  }
  return () => method;
}

function ifPresent<Args extends unknown[], Result>(
  find: Find<Args, Result>,
): (engine: BusEngine) => ((...args: Args) => Result) | undefined {
  function method(this: BusEngine, ...args: Args): Result {
    return find(this.capabilities)!(...args);
  }
  return ({ capabilities }) => find(capabilities) && method;
}

const knownFeatures = new WeakMap<EngineCapabilities, EngineFeatures>();

function featuresOf({ capabilities }: BusEngine): EngineFeatures {
  const features = knownFeatures.get(capabilities) ?? {
    durable: capabilities.durable === true,
    orderedByKey: !lacksFeature({ capabilities }, 'orderedByKey'),
    multiProcess: capabilities.multiProcess === true,
    replay: !lacksFeature({ capabilities }, 'replay'),
    partitionedBroadcast: !lacksFeature({ capabilities }, 'partitionedBroadcast'),
    nativeDelay: capabilities.nativeDelay === true,
    dedupes: capabilities.dedupes === true,
    transactions: capabilities.transactions === true,
    countsMembers: capabilities.members !== undefined,
    globalRates: capabilities.rates !== undefined,
    globalConcurrency: capabilities.permits !== undefined,
    leases: capabilities.leases === true,
  };
  knownFeatures.set(capabilities, Object.freeze(features));
  return features;
}
