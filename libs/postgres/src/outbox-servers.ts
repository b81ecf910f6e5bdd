import { createHash } from 'node:crypto';
import type { Bus } from '@trunkline/bus';
import type { EngineCapabilities, EngineRole } from '@trunkline/bus/engine';

type OutboxBus = Pick<Bus, 'prepared' | 'health'>;

const PROTOCOLS: readonly string[] = ['kafka:', 'redis:'];

interface TableUser {
  readonly bus: OutboxBus;
  /** The labels of the other buses. They outlast those, because the buses of an application close one after another. */
  readonly others: Set<string>;
}

/** The buses of this process that have an outbox, by the name of its table. */
const busesByTable = new Map<string, Map<Bus['prepared'], TableUser>>();

/**
 * Decides which rows of a shared table belong to a bus. Each row has the label of its server, such as `redis:5f0c19a2`.
 *
 * Another label does not prove another server, because a standalone relay or a later deploy may use another address for
 * the same one. So a relay leaves only the rows of a protocol that it does not speak, and those of the other buses in its
 * process.
 */
export class OutboxServers {
  readonly #buses: Map<Bus['prepared'], TableUser>;
  readonly #others: Set<string> = new Set();
  /** An embedded broker's address changes when it starts. */
  readonly #own = new Set<string>();
  readonly #labels = new Map<string, string>();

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
    return this.bus.prepared.capabilities.combination && ['topics', 'rest'];
  }

  /** The label of a new row. Undefined if the engine has no address; any relay sends such a row. */
  labelOf(role: EngineRole, { prepared: { capabilities } }: OutboxBus = this.bus): string | undefined {
    const { address }: EngineCapabilities = capabilities.combination?.engines[role].capabilities ?? capabilities;
    if (address === undefined) return undefined;
    if (!this.#labels.has(address)) {
      const protocol = PROTOCOLS.find((each) => address.startsWith(each)) ?? 'other:';
      this.#labels.set(address, protocol + createHash('sha256').update(address).digest('hex').slice(0, 8));
    }
    return this.#labels.get(address);
  }

  /** The prefixes of the labels whose rows this bus must not send. */
  foreignLabels(): readonly string[] {
    this.#noteLabels();
    const own = [...this.#own];
    if (own.length === 0) return [];
    return [...PROTOCOLS, ...this.#others].filter((prefix) => !own.some((label) => label.startsWith(prefix)));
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
    return [this.labelOf('topics', bus), this.labelOf('rest', bus)].filter((label) => label !== undefined);
  }
}
