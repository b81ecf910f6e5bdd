import { baseOf, hasReservedSuffix, hasRole, parseChannel, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import type { ChannelPattern, EngineRole } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { type Engines, lookUpContract, lookUpGroup } from './channel-lookup.js';

/** Names may come from headers and from a console's requests, so the number that are remembered is limited. */
const FOUND_MAX = 10_000;

/** Decides which engine holds a channel: by its declared pattern, else by the form of its name, else by a lookup. */
export class ChannelRoles {
  readonly #declared = new Map<string, ChannelPattern | 'mixed'>();
  readonly #groups = new Map<string, EngineRole>();
  readonly #found = new Map<string, EngineRole>();
  readonly #lookups = new Map<string, Promise<EngineRole>>();

  constructor(private readonly engines: Engines) {}

  declare(channel: string, pattern: ChannelPattern): void {
    const known = this.#declared.get(channel);
    if (known === pattern || known === 'queue') return;
    // A topic's contract can also be used to read a channel of the bus, such as a queue's dead letters.
    if (pattern === 'topic' && (isOfQueues(channel) || ownersOf(channel).group !== undefined)) return;
    if (pattern === 'queue' && known !== undefined && known !== 'call') {
      const detail = 'is a topic in one place and a queue in another, and combined() keeps those on different servers';
      throw new TrunklineError('MISUSE', `${channel}: ${detail}; share one contract definition, or rename one of them`);
    }
    this.#declared.set(channel, known === undefined || pattern === 'queue' ? pattern : 'mixed');
  }

  declareGroup(group: string, channel: string): void {
    const role = this.roleOf(channel);
    if (role !== undefined) this.#groups.set(group, role);
  }

  /** Whether its events are on `topics`, and its requests on `rest`. */
  isMixed(channel: string): boolean {
    return this.#declared.get(channel) === 'mixed';
  }

  roleOf(channel: string): EngineRole | undefined {
    const pattern = this.#declared.get(channel);
    if (pattern !== undefined) return pattern === 'queue' || pattern === 'call' ? 'rest' : 'topics';
    return this.#byName(channel) ?? this.#found.get(channel);
  }

  /** While a lookup is in flight, every caller gets its promise, so that sends keep their order. */
  route(channel: string): EngineRole | Promise<EngineRole> {
    return this.#lookups.get(channel) ?? this.roleOf(channel) ?? this.#startLookup(channel);
  }

  /** Notes where a channel exists. A declaration takes precedence. */
  remember(channel: string, role: EngineRole): void {
    this.#found.set(channel, role);
    if (this.#found.size > FOUND_MAX) this.#found.delete(this.#found.keys().next().value!);
  }

  #byName(channel: string): EngineRole | undefined {
    // No contract has such a name, but a pattern of `trunkline/transport` may.
    if (hasRole(channel, 'inbox', 'control')) return 'rest';
    if (hasRole(channel, 'pauses', 'announcements', 'journal', 'kinds', 'retry')) return 'topics';
    if (hasRole(channel, 'checkpoints') && baseOf(channel, 'checkpoints').endsWith('trunkline')) return 'topics';
    if (isOfQueues(channel) || this.#declared.get(baseOf(channel, 'high')) === 'queue') return 'rest';
    const { group, queue } = ownersOf(channel);
    if (group === undefined) return undefined;
    return this.#groups.get(group) ?? (queue === undefined ? 'topics' : this.roleOf(queue));
  }

  #startLookup(channel: string): Promise<EngineRole> {
    const lookup = this.#lookUp(channel);
    this.#lookups.set(channel, lookup);
    // This is the promise's first reaction, so no later send can run between it and those that wait.
    const forget = (): void => void this.#lookups.delete(channel);
    lookup.then(forget, forget);
    return lookup;
  }

  async #lookUp(channel: string): Promise<EngineRole> {
    const { group, queue } = ownersOf(channel);
    const found = await (queue === undefined
      ? lookUpContract(this.engines, channel)
      : lookUpGroup(this.engines, group!, queue));
    if (found !== undefined) this.remember(channel, found);
    return this.roleOf(channel) ?? 'topics';
  }
}

function isOfQueues(channel: string): boolean {
  return hasRole(channel, 'sharedDelays') || hasReservedSuffix(channel);
}

/** The group that a channel belongs to, and the queue that the group is named after. */
function ownersOf(channel: string): Record<'group' | 'queue', string | undefined> {
  const { role, base } = parseChannel(channel);
  if (role === 'expired') return { group: workersGroup(base), queue: base };
  const group = (role === 'dead' || role === 'redriven') && base !== '' ? base : undefined;
  return { group, queue: group === undefined ? undefined : queueOfWorkers(group) };
}
