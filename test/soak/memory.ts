import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const SAMPLE_EVERY_MS = 2_000;
const MIB = 1024 * 1024;
const MAX_RSS_MIB = 512;
const MAX_GROWTH_MIB = 8;

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/**
 * The heap and buffer memory that this process retains, in MiB. Runs a full collection first, which takes about 20 ms.
 */
export function retainedMiB(): number {
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / MIB;
}

/** Whether the median of the last quarter of the samples exceeds that of the second by at most 25% plus a margin. */
export function isBounded(retained: readonly number[]): boolean {
  return medianOf(retained, 3) <= medianOf(retained, 1) * 1.25 + MAX_GROWTH_MIB;
}

function medianOf(samples: readonly number[], quarter: number): number {
  const length = Math.floor(samples.length / 4);
  const sorted = samples.slice(quarter * length, (quarter + 1) * length).toSorted((left, right) => left - right);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

/**
 * Samples this process's memory. Resident memory has a fixed limit but does not indicate a leak: on a busy machine, V8
 * lets 100 MiB or more of garbage accumulate around a constant heap.
 */
export class MemorySampler {
  readonly #retained: number[] = [];
  #peakRssMiB = 0;

  constructor() {
    setInterval(() => this.#sample(), SAMPLE_EVERY_MS).unref();
  }

  isBounded(): boolean {
    return isBounded(this.#retained) && this.#peakRssMiB < MAX_RSS_MIB;
  }

  text(): string {
    const medians = [0, 1, 2, 3].map((quarter) => medianOf(this.#retained, quarter).toFixed(0));
    return `${medians.join(', ')} MiB retained (median per quarter), RSS at most ${this.#peakRssMiB.toFixed(0)} MiB`;
  }

  #sample(): void {
    this.#peakRssMiB = Math.max(this.#peakRssMiB, process.memoryUsage.rss() / MIB);
    this.#retained.push(retainedMiB());
  }
}
