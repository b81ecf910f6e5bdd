import type { BusEngine, EngineCapabilities, GlobalRate, RatePermit } from '../../core/engine.js';
import { ALIASES } from './engine-members.js';
import { type AdaptedCapabilities, type BasicFeature, MISSING_FEATURES } from './missing-features.js';
import type { AdaptedEngine, AnyEngine, DeprecatedMembers, Engine } from './engine-types.js';
import { checkEngine } from '../../core/options/input-types.js';

export type { AdaptedEngine };

const views = new WeakSet<AnyEngine>();

/**
 * Returns an engine that has both `capabilities` and the deprecated members, whichever of the two it was written with.
 * Every option that accepts an engine passes it through here. Trunkline's own engines are returned as they are.
 */
export function adaptEngine(engine: AnyEngine): AdaptedEngine {
  checkEngine(engine);
  if (views.has(engine)) return engine as AdaptedEngine;
  if (!('features' in engine)) return viewOf(engine, {});
  if (hasCapabilities(engine) && !replacesAliases(engine)) return engine;
  return viewOf(engine, {
    get capabilities() {
      return capabilitiesOf(engine);
    },
  });
}

/**
 * Returns a view of an engine in which `overrides` replace some members. All others are forwarded.
 *
 * @example
 * const counted = wrapEngine(engine, { publish: (messages) => (count(messages), engine.publish(messages)) });
 */
export function wrapEngine(engine: AnyEngine, overrides: Partial<BusEngine>): AdaptedEngine {
  return viewOf(adaptEngine(engine), overrides);
}

/** The part of an engine that `resolveLimits` accepts. */
export type LimitingEngine =
  Pick<BusEngine, 'name' | 'capabilities'> | Pick<Engine, 'name' | 'messageBytesMax' | 'emptyGroupMs'>;

export function limitsOfEngine(engine: LimitingEngine): { maxMessageBytes: number; emptyGroupMs: number | undefined } {
  if ('messageBytesMax' in engine)
    return { maxMessageBytes: engine.messageBytesMax, emptyGroupMs: engine.emptyGroupMs };
  const { maxMessageBytes, members } = engine.capabilities;
  return { maxMessageBytes, emptyGroupMs: members?.emptyGroupMs };
}

function viewOf(engine: AnyEngine, overrides: Partial<BusEngine>): AdaptedEngine {
  // The target is not the engine itself, because a proxy cannot replace the members of a frozen target.
  const view: AdaptedEngine = new Proxy(Object.create(engine) as AdaptedEngine, {
    get(_, name): unknown {
      if (Object.hasOwn(overrides, name)) return Reflect.get(overrides, name);
      if (Object.hasOwn(ALIASES, name)) return ALIASES[name as keyof DeprecatedMembers](view);
      const member: unknown = Reflect.get(engine, name);
      return typeof member === 'function' && name !== 'constructor' ? member.bind(engine) : member;
    },
    set: (_, name, value) => Reflect.set(engine, name, value),
  });
  views.add(view);
  return view;
}

/** An engine with the deprecated interface may have an unrelated member of this name. */
function hasCapabilities(engine: Engine): engine is AdaptedEngine {
  return typeof (engine as Partial<BusEngine>).capabilities?.maxMessageBytes === 'number';
}

/** Whether a subclass, a proxy or an assignment has replaced a deprecated member of one of Trunkline's engines. */
function replacesAliases(engine: AdaptedEngine): boolean {
  return Object.entries(ALIASES).some(([name, read]) => Reflect.get(engine, name) !== read(engine));
}

/** It is computed at each use, because `features` may change in `start`. */
function capabilitiesOf(engine: Engine): AdaptedCapabilities {
  const { features, emptyGroupMs } = engine;
  const takePlace = features.globalRates ? engine.takePlace?.bind(engine) : undefined;
  const update = features.globalConcurrency === true ? engine.updatePermits?.bind(engine) : undefined;
  const acquire = async (rate: GlobalRate): Promise<RatePermit> => {
    const { isTaken, nextMs } = await takePlace!(rate);
    return { isAcquired: isTaken, nextMs };
  };
  const basic = { ...features, isolatesDeliveries: engine.isolatesDeliveries === true };
  const names: BasicFeature[] = ['orderedByKey', 'replay', 'partitionedBroadcast', 'isolatesDeliveries'];
  return {
    ...presentIn<EngineCapabilities>({
      ...(hasCapabilities(engine) && engine.capabilities), // Keeps those that have no deprecated member.
      maxMessageBytes: engine.messageBytesMax,
      durable: features.durable,
      multiProcess: features.multiProcess,
      nativeDelay: features.nativeDelay,
      dedupes: features.dedupes,
      transactions: features.transactions,
      leases: features.leases,
      rates: takePlace && { acquire },
      permits: update && { update },
      members: features.countsMembers && presentIn({ count: engine.members.bind(engine), emptyGroupMs }),
      lag: engine.lag?.bind(engine),
      partitionCount: engine.partitionCount?.bind(engine),
      listChannels: engine.listChannels?.bind(engine),
      createsChannels: engine.createsChannels !== false,
      negotiates: engine.negotiatesTransactions,
      retriableStart: engine.canRetryStart,
      runtime: engine.runtime,
      shutdownStarted: engine.shutdownStarted?.bind(engine),
      admin: presentIn({
        plan: engine.plan?.bind(engine),
        inspect: engine.inspect?.bind(engine),
        offsetRanges: engine.offsetRanges?.bind(engine),
        migrateToLeases: engine.migrateToLeases?.bind(engine),
        migrateToPartitions: engine.migrateToPartitions?.bind(engine),
      }),
    }),
    [MISSING_FEATURES]: names.filter((name) => !basic[name]),
  };
}

/** Leaves out the members that are false or undefined. */
function presentIn<T extends object>(members: { [Name in keyof T]: T[Name] | false | undefined }): T {
  return Object.fromEntries(Object.entries(members).filter(([, value]) => value !== false && value !== undefined)) as T;
}
