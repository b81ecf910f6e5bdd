import { channelFor } from '@trunkline/kernel';
import { type Contract, isCall } from './contracts/contract.js';
import { checkCodecs } from './contracts/contract-codecs.js';
import type { BusEngine, ChannelSpec, EngineCombination } from './engine.js';
import { TrunklineError } from './errors/error.js';
import { withoutKind } from './contracts/job-kinds.js';
import { hasCallers, isMixed } from './contracts/mixed-channels.js';
import { checkContract } from './options/input-types.js';
import { requireExternal } from './external-channels.js';

/** Tracks which channels exist, and which contract each name stands for in this process. */
export class Channels {
  readonly #contracts = new Map<string, Contract>();
  readonly #ready = new Set<string>();
  readonly #creating = new Map<string, Promise<void>>();
  readonly #combination: EngineCombination | undefined;
  #onContract: ((contract: Contract) => void) | undefined;

  constructor(readonly engine: BusEngine) {
    this.#combination = engine.capabilities.combination;
  }

  /** Registers a contract's name. Throws `MISUSE` if a codec is missing, or an incompatible contract already uses the name. */
  claim(given: Contract): void {
    checkContract(given);
    const known = this.#contracts.get(given.name);
    if (known === given) return;
    const contract = withoutKind(given);
    if (known === contract) return;
    checkCodecs(contract);
    const difference = known && differenceBetween(known, contract);
    if (difference !== undefined) {
      const advice = 'share one contract definition, or rename one of them';
      throw new TrunklineError('MISUSE', `${contract.name}: ${difference}; ${advice}`);
    }
    this.declare(contract);
    if (known === undefined) this.#contracts.set(contract.name, contract);
    // A transport's pattern is both a topic and a call.
    if (known?.kind !== contract.kind) this.#onContract?.(contract);
  }

  /** Calls `listener` for each contract that is registered, now or later. It replaces the previous listener. */
  watchContracts(listener: (contract: Contract) => void): void {
    this.#onContract = listener;
    for (const contract of this.#contracts.values()) listener(contract);
  }

  /** Tells a combined engine the pattern of a contract's channel. `claim` includes this. */
  declare(contract: Contract): void {
    this.#combination?.declare(contract.name, isCall(contract) ? 'call' : contract.kind);
  }

  contractOf(name: string): Contract | undefined {
    return this.#contracts.get(name);
  }

  /** The contracts registered so far. */
  get contracts(): readonly Contract[] {
    return [...this.#contracts.values()];
  }

  /** Whether this process has ensured the channel. */
  isReady(channel: string): boolean {
    return this.#ready.has(channel);
  }

  /** Creates the missing channels of a contract. Returns undefined if they are known to exist. */
  ready(contract: Contract): Promise<void> | undefined {
    const key = this.#keyOf(contract.name, isMixed(contract) && isCall(contract));
    return this.#ready.has(key) ? undefined : this.create(channelsOf(contract));
  }

  /** Creates the missing channels. The engine is not called again for a channel that is known to exist. */
  async create(specs: readonly ChannelSpec[]): Promise<void> {
    const keys = this.#keysOf(specs);
    const missing = specs.filter((_, at) => !this.#ready.has(keys[at]!) && !this.#creating.has(keys[at]!));
    if (missing.length > 0) {
      const creating = this.#create(missing);
      for (const key of this.#keysOf(missing)) this.#creating.set(key, creating);
    }
    await Promise.all(keys.flatMap((key) => this.#creating.get(key) ?? []));
  }

  #keysOf(specs: readonly ChannelSpec[]): string[] {
    return specs.map(({ channel, isRequests = false }) => this.#keyOf(channel, isRequests));
  }

  /** A combined engine has a mixed channel twice: once for its events, and once for its requests. */
  #keyOf(channel: string, isRequests: boolean): string {
    return isRequests && this.#combination !== undefined ? `${channel} requests` : channel;
  }

  /** A router divides the requests among the responders, so further partitions would only cost files and memory. */
  #sized(spec: ChannelSpec): ChannelSpec {
    const isRouted = spec.isRequestPattern === true && this.engine.capabilities.calls !== undefined;
    return isRouted ? { partitions: 1, ...spec } : spec;
  }

  async #create(specs: readonly ChannelSpec[]): Promise<void> {
    try {
      const own = specs.filter(({ isExternal }) => isExternal !== true);
      // One process may hold the owner's contract too.
      const external = specs.filter((spec) => spec.isExternal && !own.some(({ channel }) => channel === spec.channel));
      if (external.length > 0) await requireExternal(this.engine, external);
      await this.engine.ensure([...own.map((spec) => this.#sized(spec)), ...external]);
      for (const key of this.#keysOf(specs)) this.#ready.add(key);
    } finally {
      for (const key of this.#keysOf(specs)) this.#creating.delete(key);
    }
  }
}

/** A request is useless once its caller has timed out. */
const REQUEST_RETENTION_MS = 3_600_000;

/**
 * The channels of a contract, with the settings used to create them. Those of calls are flushed by the operating
 * system: a request lost in a power failure is only a timeout to its caller.
 */
export function channelsOf(contract: Contract): readonly ChannelSpec[] {
  const { name, partitions, retentionMs, kind } = contract;
  const isCallChannel = isCall(contract) && !isMixed(contract);
  const effectiveRetentionMs = retentionMs ?? (isCallChannel ? REQUEST_RETENTION_MS : undefined);
  const primary: ChannelSpec = {
    channel: name,
    ...(partitions !== undefined && { partitions }),
    ...(effectiveRetentionMs !== undefined && { retentionMs: effectiveRetentionMs }),
    ...(kind === 'topic' && contract.compact && { compact: true }),
    ...(kind === 'topic' && contract.external === true && { isExternal: true }),
    ...(kind === 'topic' && (contract.compact || (partitions ?? retentionMs) !== undefined) && { isStated: true }),
    ...(kind === 'queue' && { isWork: true }),
    ...(isCall(contract) && isMixed(contract) && { isRequests: true }),
    ...(isMixed(contract) && (isCall(contract) || hasCallers(contract)) && { isRequestPattern: true }),
    flush: isCallChannel ? 'os' : 'default',
  };
  if (kind === 'queue' && contract.priorities) return [primary, { ...primary, channel: channelFor(name, 'high') }];
  if (!isCall(contract)) return [primary];
  const control = {
    channel: channelFor(name, 'control'),
    partitions: 1,
    retentionMs: REQUEST_RETENTION_MS,
    flush: 'os' as const,
    isInternal: true,
  };
  return [primary, control];
}

const KIND_NAMES = {
  topic: 'a topic',
  queue: 'a queue',
  call: 'a call',
  stream: 'a streaming call',
  upload: 'an upload call',
} as const;

function differenceBetween(known: Contract, other: Contract): string | undefined {
  if (isMixed(known) && isMixed(other)) return undefined;
  if (known.kind !== other.kind) {
    return `is ${KIND_NAMES[known.kind]} in one place and ${KIND_NAMES[other.kind]} in another`;
  }
  const before = contentTypes(known);
  const after = contentTypes(other);
  return before === after ? undefined : `carries ${before} in one place and ${after} in another`;
}

function contentTypes(contract: Contract): string {
  switch (contract.kind) {
    case 'topic':
    case 'queue':
      return contract.codec.contentType;
    case 'call':
      return `${contract.request.contentType} -> ${contract.reply.contentType}`;
    case 'stream':
      return `${contract.request.contentType} -> ${contract.item.contentType}`;
    case 'upload':
      return `${contract.request.contentType}, ${contract.part.contentType} -> ${contract.reply.contentType}`;
  }
}
