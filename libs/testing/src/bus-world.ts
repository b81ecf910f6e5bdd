import { Bus, type BusOptions } from '@trunkline/bus';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';

/** Buses over one store, in a time that a test moves. */
export class BusWorld {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore();
  readonly #buses: Bus[] = [];

  bus(service = 'shop', options: Partial<BusOptions> = {}): Bus {
    const { clock, store } = this;
    const bus = new Bus({ service, engine: new MemoryEngine({ store, clock }), clock, random: nodeRandom, ...options });
    this.#buses.push(bus);
    return bus;
  }

  /** Moves on, and lets everything that falls due on the way run through at its time. */
  async pass(ms: number): Promise<void> {
    await this.clock.pass(ms);
  }

  /** Closing waits for nobody here: time stands still. */
  async close(): Promise<void> {
    await Promise.all(this.#buses.map((bus) => bus.close()));
  }
}
