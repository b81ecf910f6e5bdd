import { createHash } from 'node:crypto';
import type { Bus } from '@trunkline/bus';
import { type EngineCapabilities, type EngineRole, waitAtMost } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';

type OutboxBus = Pick<Bus, 'prepared' | 'health'>;

const PROTOCOLS: readonly string[] = ['kafka:', 'redis:'];
const IN_MEMORY = 'memory';
const ROLES: readonly EngineRole[] = ['topics', 'rest'];
/** How long a relay waits for the first comparison of two servers, one of which may be down. */
const COMPARE_WAIT_MS = 2_000;
const COMPARE_AGAIN_MS = 30_000;

interface TableUser {
  readonly bus: OutboxBus;
  /** The labels of the other buses. They outlast those, because the buses of an application close one after another. */
  readonly others: Set<string>;
}

/** The buses of this process that have an outbox, by the name of its table. */
const busesByTable = new Map<string, Map<Bus['prepared'], TableUser>>();

/**
 * Decides which rows of a shared table belong to a bus. Each row has the label of its server, such as
 * `redis:5f0c19a2/5f0c19a2`: the protocol, the hash of the address, and the store. A stored label may lack the store.
 *
 * Another address does not prove another server, because a standalone relay or a later deploy may use another address for
 * the same one. So a relay leaves only the rows of a protocol that it does not speak, and those of the other buses in its
 * process, unless their engines prove to have the same server. An engine that runs in this process knows its store, and
 * also leaves the rows of all other stores.
 */
export class OutboxServers {
  readonly #buses: Map<Bus['prepared'], TableUser>;
  readonly #others: Set<string> = new Set();
  /** An embedded broker's address changes when it starts. */
  readonly #own = new Set<string>();
  readonly #hashes = new Map<string, string>();
  /** By the labels of two servers. */
  readonly #comparisons = new Map<string, { readonly atMs: number; readonly first: Promise<unknown> }>();

  constructor(
    private readonly bus: OutboxBus,
    table: string,
  ) {
    this.#buses = busesByTable.get(table) ?? new Map();
    // A migration that only needs the table's definition may pass a placeholder for the bus.
    if ((bus as Partial<OutboxBus> | undefined)?.prepared?.capabilities === undefined) return;
    this.#others = this.#buses.get(bus.prepared)?.others ?? this.#others;
    busesByTable.set(table, this.#buses.set(bus.prepared, { bus, others: this.#others }));
    this.#noteLabels();
  }

  /** The roles of a combined engine. A single engine has none. */
  get roles(): readonly EngineRole[] | undefined {
    return this.bus.prepared.capabilities.combination && ROLES;
  }

  /** The label of a new row. Undefined if an engine that is not in memory has no address; any relay sends such a row. */
  rowLabel(role: EngineRole): string | undefined {
    const [store] = this.#storesOf(serverOf(this.bus, role));
    const label = this.#labelOf(role) ?? (store === IN_MEMORY ? `other:${this.#hash(IN_MEMORY)}` : undefined);
    return label && `${label}/${store}`;
  }

  /** Regular expressions for the start of the labels whose rows this bus must not send. */
  foreignLabels(): readonly string[] {
    this.#noteLabels();
    const own = [...this.#own];
    const prefixes = own.length === 0 ? [] : [...PROTOCOLS, ...this.#others];
    return [...prefixes.filter((prefix) => !own.some((label) => label.startsWith(prefix))), ...this.#otherStores()];
  }

  /** Matches the labels of other stores, except those that a remote server of this bus may have. */
  #otherStores(): readonly string[] {
    const servers = ROLES.map((role) => serverOf(this.bus, role));
    const local = servers.filter(isInProcess);
    if (local.length === 0) return [];
    const protocols = servers.filter((server) => !isInProcess(server)).map(({ address }) => protocolOf(address ?? ''));
    const stores = new Set(local.flatMap((server) => this.#storesOf(server)));
    return [`${protocols.map((each) => `(?!${each})`).join('')}[a-z]+:[0-9a-f]+/(?!${[...stores].join('|')})`];
  }

  /**
   * The names of a server's store, the best first. A data directory keeps its cluster id when it is restored, moved or
   * grown into a cluster. Before its broker has started, only its path is known, and of a remote server only the address.
   */
  #storesOf(server: EngineCapabilities): readonly string[] {
    const names = [server.clusterId?.(), server.embedded?.dataDir, server.address].filter((name) => name !== undefined);
    const hashes = names.map((name) => this.#hash(name));
    return isInProcess(server) && server.durable !== true ? [IN_MEMORY, ...hashes] : hashes;
  }

  /** A label without its store. */
  #labelOf(role: EngineRole, bus: OutboxBus = this.bus): string | undefined {
    const { address } = serverOf(bus, role);
    return address && protocolOf(address) + this.#hash(address);
  }

  #hash(name: string): string {
    if (!this.#hashes.has(name)) this.#hashes.set(name, createHash('sha256').update(name).digest('hex').slice(0, 8));
    return this.#hashes.get(name)!;
  }

  /** Adopts the labels of the buses in this process that have another address for one of this bus's servers. */
  async findAliases(clock: Clock): Promise<void> {
    for (const [key, { bus }] of this.#buses) {
      if (key === this.bus.prepared || bus.health().state !== 'running') continue;
      for (const role of ROLES) await this.#compare(clock, bus, role);
    }
  }

  /** Only the first comparison is awaited, so that this bus's rows do not overtake the other's. */
  #compare(clock: Clock, other: OutboxBus, role: EngineRole): Promise<unknown> | undefined {
    const [own, label] = [this.#labelOf(role), this.#labelOf(role, other)];
    if (own === undefined || label === undefined || own === label || this.#own.has(label)) return undefined;
    if (!PROTOCOLS.some((protocol) => own.startsWith(protocol) && label.startsWith(protocol))) return undefined;
    const [earlier, atMs] = [this.#comparisons.get(own + label), clock.monotonicMs()];
    if (earlier !== undefined && atMs - earlier.atMs < COMPARE_AGAIN_MS) return earlier.first;
    const comparing = isSameServer(this.bus, other, role).then((isSame) => isSame && this.#own.add(label));
    const first = earlier?.first ?? waitAtMost(clock, COMPARE_WAIT_MS, comparing);
    this.#comparisons.set(own + label, { atMs, first });
    return first;
  }

  #noteLabels(): void {
    for (const label of this.#labelsOf(this.bus)) this.#own.add(label);
    for (const [key, other] of this.#buses) {
      if (key === this.bus.prepared) continue;
      if (other.bus.health().state === 'closed') this.#buses.delete(key);
      else {
        for (const label of this.#labelsOf(other.bus)) this.#others.add(label);
        for (const label of this.#labelsOf(this.bus)) other.others.add(label);
      }
    }
  }

  #labelsOf(bus: OutboxBus): readonly string[] {
    return [this.#labelOf('topics', bus), this.#labelOf('rest', bus)].filter((label) => label !== undefined);
  }
}

function serverOf({ prepared: { capabilities } }: OutboxBus, role: EngineRole): EngineCapabilities {
  return capabilities.combination?.engines[role].capabilities ?? capabilities;
}

function protocolOf(address: string): string {
  return PROTOCOLS.find((each) => address.startsWith(each)) ?? 'other:';
}

function isInProcess({ embedded, durable, multiProcess }: EngineCapabilities): boolean {
  return embedded !== undefined || (durable !== true && multiProcess !== true);
}

/** False if it is unknown. The relay then reports the rows that no relay sends. */
async function isSameServer(one: OutboxBus, other: OutboxBus, role: EngineRole): Promise<boolean> {
  try {
    const [id, otherId] = await Promise.all([serverOf(one, role).storageId?.(), serverOf(other, role).storageId?.()]);
    return id !== undefined && id === otherId;
  } catch {
    return false;
  }
}
