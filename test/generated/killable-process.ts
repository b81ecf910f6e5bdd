import type { BusEngine } from '@trunkline/bus';
import { type MemoryStore, memory } from '@trunkline/engine-memory';
import type { Clock } from '@trunkline/kernel';
import type { Process } from './environment.js';

/** The members of an engine that lead to further objects with requests. */
const NESTED = new Set<unknown>([
  'capabilities',
  'jobs',
  'rates',
  'permits',
  'tenants',
  'admin',
  'open',
  'find',
  'join',
]);

/**
 * A process on `memory()` that can end as abruptly as by SIGKILL. From then on its timers never fire, its requests never
 * reach the store, and the store counts a crash for each of its leases.
 */
export function killableProcess(store: MemoryStore, timers: Clock): Process {
  const engine = memory({ store, clock: timers });
  let isKilled = false;
  const forever = (): Promise<never> => new Promise(() => {});
  const clock: Clock = {
    nowMs: () => timers.nowMs(),
    monotonicMs: () => timers.monotonicMs(),
    after: (delayMs, run) => timers.after(delayMs, () => isKilled || run()),
  };
  const untilKilled = <T extends object>(target: T): T =>
    new Proxy(target, {
      get(_, name) {
        const guarded = (value: unknown): unknown =>
          NESTED.has(name) && typeof value === 'object' ? untilKilled(value!) : value;
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== 'function') return guarded(member);
        return (...args: unknown[]): unknown => {
          const result: unknown = isKilled ? forever() : member.apply(target, args);
          return result instanceof Promise ? result.then((value) => (isKilled ? forever() : guarded(value))) : result;
        };
      },
    });
  const kill = (): Promise<void> => {
    isKilled = true;
    return engine.close();
  };
  return { engine: untilKilled<BusEngine>(engine), clock, kill };
}
