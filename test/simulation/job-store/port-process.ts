import { type EngineQueue, TrunklineError } from '@trunkline/bus/engine';
import type { KafkaEngine } from '@trunkline/engine-kafka';
import { createEngine } from '../system/bus-process.js';
import type { SimHost } from '../system/host.js';
import { SET_QUEUE } from './ledger.js';
import type { SetLedger } from './set-ledger.js';

const RETRY_MS = 100;
export const NEVER = new AbortController().signal;

interface Opened {
  readonly engine: KafkaEngine;
  readonly queue: EngineQueue;
}

/** A process that uses the queue of sets through the store's port. */
export class PortProcess {
  protected readonly opened: Promise<Opened>;

  constructor(
    readonly host: SimHost,
    protected readonly ledger: SetLedger,
  ) {
    this.opened = this.#open();
  }

  /** Repeats a call until the outage is over. */
  protected async persist<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (reason) {
        this.host.sim.trace(`${this.host.name}: a call failed: ${String(reason)}`);
        if (!(reason instanceof TrunklineError) || reason.code !== 'ENGINE_UNAVAILABLE') {
          this.ledger.violations.push(`a call on the queue of sets failed with ${String(reason)}`);
        }
        await this.host.pause(RETRY_MS);
      }
    }
  }

  async #open(): Promise<Opened> {
    const engine = await this.persist(async () => {
      const starting = createEngine(this.host);
      await starting.start();
      return starting;
    });
    const queue = await this.persist(() => engine.capabilities.jobs!.find(SET_QUEUE));
    return { engine, queue: queue! };
  }
}
