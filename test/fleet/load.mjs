import { seededBetween } from './script.mjs';
import { isSent } from './workloads/index.mjs';

/** Sends each workload's items at a steady rate, whatever happens to the earlier ones. */
export class Load {
  #sender;
  #timers;
  #count = 0;

  constructor(sender, workloads, seed) {
    this.#sender = sender;
    this.#timers = workloads.filter(isSent).map(({ name, everyMs, item, brokenEvery = Infinity }, index) => {
      const between = seededBetween(seed * 1_000 + index);
      let count = 0;
      const next = () => ({ ...item(between), ...(++count % brokenEvery === 0 && { isBroken: true }) });
      return setInterval(() => this.send(name, next()), everyMs);
    });
  }

  /** Returns the item's id. The sender records the outcome. */
  send(workload, item) {
    const id = `${workload}-${++this.#count}`;
    this.#sender.run('send', workload, { id, ...item }).catch(() => {}); // The checker reports a sender's exit.
    return id;
  }

  stop() {
    for (const timer of this.#timers) clearInterval(timer);
  }
}
