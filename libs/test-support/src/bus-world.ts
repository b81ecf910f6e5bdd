import { Bus, type BusOptions } from '@trunkline/bus';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';

/** Creates buses that share one memory store and a virtual clock. */
export class BusWorld {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore();
  readonly #buses: Bus[] = [];

  /** `jobStore` chooses the store of new queues: the engine's, or the log-based one. Default: as `memory()` does. */
  constructor(private readonly options: { readonly jobStore?: boolean } = {}) {}

  bus(service = 'shop', options: Partial<BusOptions> = {}): Bus {
    const { clock, store } = this;
    const engine = new MemoryEngine({ ...this.options, store, clock });
    // Announcing through days of virtual time would take real minutes.
    const bus = new Bus({ service, engine, clock, random: nodeRandom, announcements: false, ...options });
    this.#buses.push(bus);
    return bus;
  }

  /** Advances the clock, and runs everything that becomes due at its own time. */
  async pass(ms: number): Promise<void> {
    await this.clock.pass(ms);
  }

  /** Closes without draining, because the virtual clock would never reach a deadline. */
  async close(): Promise<void> {
    await Promise.all(this.#buses.map((bus) => bus.close()));
  }
}
