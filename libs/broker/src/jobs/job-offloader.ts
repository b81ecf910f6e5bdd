import type { JobMachine, Steps } from '@trunkline/job-store';
import type { JobJournal } from './job-journal.js';
import type { JobServices } from './job-services.js';
import type { NextSlice } from './load-journal.js';
import { encodeResult } from './queue-records.js';

export interface JobOffloaderOptions extends Pick<JobServices, 'memory'> {
  readonly machine: JobMachine;
  readonly journal: JobJournal;
  readonly nextSlice: NextSlice;
  /** Called after each step in the background. */
  readonly onStep: () => void;
}

/** The most steps that one request pays for. */
const STEPS_PER_REQUEST_MAX = 8;
/**
 * Until offloading starts, a queue packs the details of its jobs whenever it has grown by this much, because V8 allows
 * garbage in proportion to the heap. The 10,000 finished jobs that a queue keeps by default usually stay below it.
 */
const PACK_INTERVAL_BYTES = 8 * 1024 * 1024;

/** Decides when a queue moves what its jobs have grown by from memory to its log. */
export class JobOffloader {
  #sweep: Steps | undefined;
  #isRunning = false;
  #isOverdue = false;
  /** The machine's `grownBytes` at the last check. */
  #checkedBytes = 0;
  /** Its growth since the latest sweep to offload started. */
  #unsweptBytes = 0;
  /** Its growth since any sweep started. */
  #unpackedBytes = 0;

  constructor(private readonly options: JobOffloaderOptions) {}

  get isSweeping(): boolean {
    return this.#sweep !== undefined;
  }

  /** Whether the sweep has much more than usual to free, as after a load. */
  get isCatchingUp(): boolean {
    return this.isSweeping && this.#isOverdue;
  }

  /** Whether new output will be offloaded soon. */
  get isActive(): boolean {
    return this.options.memory.needsOffloading;
  }

  /** Call it after each change of the machine. Returns the background work that it has started, if any. */
  check(): Promise<void> | undefined {
    const { machine } = this.options;
    const growth = machine.grownBytes - this.#checkedBytes;
    this.#unsweptBytes = Math.max(0, this.#unsweptBytes + growth);
    this.#unpackedBytes = Math.max(0, this.#unpackedBytes + growth);
    this.#checkedBytes += growth;
    this.#sweep ??= this.#startIfDue();
    // A request frees twice what it has added, so that no number of workers can outpace the sweep.
    const targetBytes = machine.grownBytes - 2 * growth;
    for (let steps = 0; this.isSweeping && machine.grownBytes > targetBytes && steps < STEPS_PER_REQUEST_MAX; steps++)
      this.#step();
    return this.isSweeping && !this.#isRunning ? this.#finish() : undefined;
  }

  #startIfDue(): Steps | undefined {
    const { machine, journal, memory } = this.options;
    if (!memory.needsOffloading) return this.#startPackingIfDue();
    if (this.#unsweptBytes <= memory.sweepIntervalBytes) return undefined;
    this.#isOverdue = this.#unsweptBytes > 2 * memory.sweepIntervalBytes;
    this.#unsweptBytes = 0;
    this.#unpackedBytes = 0;
    return machine.offload((value) => journal.appendRecord(encodeResult(value)));
  }

  #startPackingIfDue(): Steps | undefined {
    if (this.#unpackedBytes <= PACK_INTERVAL_BYTES) return undefined;
    this.#isOverdue = false;
    this.#unpackedBytes = 0;
    return this.options.machine.offload(undefined);
  }

  #step(): void {
    const { machine, journal } = this.options;
    const before = machine.grownBytes;
    if (this.#sweep?.next().done === true) this.#sweep = undefined;
    this.#checkedBytes += machine.grownBytes - before;
    journal.flush();
  }

  async #finish(): Promise<void> {
    const { journal, nextSlice, onStep } = this.options;
    this.#isRunning = true;
    try {
      while (this.isSweeping) {
        await journal.committed();
        await nextSlice();
        this.#step();
        onStep();
      }
    } finally {
      this.#isRunning = false;
    }
  }
}
