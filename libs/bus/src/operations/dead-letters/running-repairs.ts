import { TrunklineError } from '../../core/errors/error.js';
import { IdleWaiter } from '../../core/waiting.js';

/** The actions that hold locks on dead letters. One that a shutdown interrupted would leave messages sent but not marked. */
export class RunningRepairs {
  #count = 0;
  #isDraining = false;
  readonly #idle = new IdleWaiter(() => this.#count === 0);

  async run<T>(channel: string, action: () => Promise<T>): Promise<T> {
    if (this.#isDraining)
      throw new TrunklineError('CLOSED', `${channel}: the bus is closed; the remaining dead letters stay open`);
    this.#count += 1;
    try {
      return await action();
    } finally {
      this.#count -= 1;
      this.#idle.changed();
    }
  }

  drain(): Promise<void> {
    this.#isDraining = true;
    return this.#idle.wait();
  }
}
