// Deliveries and subscription options pass through engines, wrappers and dispatchers that may know only the deprecated
// names. These functions write both names and read either.
import type { Delivery, SubscriptionOptions } from '../../core/engine.js';

export function crashFields(crashes: number): Pick<Delivery, 'crashes' | 'deaths'> {
  return { crashes, deaths: crashes };
}

export function crashesOf({ crashes = 0, deaths = 0 }: Delivery): number {
  return Math.max(crashes, deaths);
}

export function localStateFields(localState: unknown): Pick<Delivery, 'localState' | 'memory'> {
  return { localState, memory: localState };
}

export function localStateOf({ localState, memory }: Pick<Delivery, 'localState' | 'memory'>): unknown {
  return localState ?? memory;
}

export function withCurrentNames(delivery: Delivery): { crashes: number; localState: unknown } {
  return { crashes: crashesOf(delivery), localState: localStateOf(delivery) };
}

type CrashOptions = Pick<SubscriptionOptions, 'countsCrashes' | 'countsDeaths'>;

export function crashOptions(countsCrashes: boolean): CrashOptions {
  return { countsCrashes, countsDeaths: countsCrashes };
}

export function countsCrashes(options: CrashOptions): boolean {
  return (options.countsCrashes ?? options.countsDeaths) === true;
}
