import { AsyncLocalStorage } from 'node:async_hooks';
import type { Clock } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';

const untrackedClock = { ...nodeClock };
const current = new AsyncLocalStorage<WeakRef<NodeJS.Timeout>[]>();
/** Timers are held weakly. Otherwise they keep every closed bus alive, and garbage collections delay the deadlines. */
const origins = new WeakMap<NodeJS.Timeout, Error>();

// Jest gives each spec file its own globals. Replacing them also finds the timers of libraries, and unreferenced ones.
for (const name of ['setTimeout', 'setInterval'] as const) {
  const tracked = new Proxy(globalThis[name], {
    apply(create, self, args) {
      const timer = Reflect.apply(create, self, args) as NodeJS.Timeout;
      if (current.getStore()?.push(new WeakRef(timer))) origins.set(timer, new Error(`${name} of ${args[1]} ms`));
      return timer;
    },
  });
  Reflect.set(globalThis, name, tracked);
}

/** Finds the timers of one bus, among those of many in this process. */
export class TimerTracker {
  /** Its timers are tracked even in a delivery, which has an async context of its own. */
  readonly clock: Clock = { ...untrackedClock, after: (ms, run) => this.track(() => untrackedClock.after(ms, run)) };
  readonly #timers: WeakRef<NodeJS.Timeout>[] = [];

  /** Tracks the timers that `action` creates, and those of all asynchronous work that follows from it. */
  track<T>(action: () => T): T {
    return current.run(this.#timers, action);
  }

  /** For each timer that has neither fired nor been cleared, an error with the stack of its creation. */
  pending(): Error[] {
    const timers = this.#timers.flatMap((each) => each.deref() ?? []);
    return timers.filter((timer) => !Reflect.get(timer, '_destroyed')).map((timer) => origins.get(timer)!);
  }
}

/** Periodic work on the default clock shares its timers between buses, so they end only with the last one. */
export const sharedTimers = new TimerTracker();
Object.assign(nodeClock, sharedTimers.clock);
