import { resolve } from 'node:path';
import { Worker } from 'node:worker_threads';
import { afterAll } from '@jest/globals';
import type { Clock } from '@trunkline/kernel';

const HEARTBEAT_MS = 100;

/**
 * Fails a program that spins. A blocked event loop runs no timer, not even that of the test's timeout, so the watchdog
 * has a thread of its own.
 */
export class Watchdog {
  readonly #heartbeats = new Int32Array(new SharedArrayBuffer(4));
  readonly #watched = new Set<{ readonly clock: Clock; seenMs: number; readonly fail: (error: Error) => void }>();
  readonly #timer = setInterval(() => this.#beat(), HEARTBEAT_MS).unref();
  readonly #thread: Worker;

  /** A program may use `cpuMsMax` of CPU time without a turn of the event loop in which its clock has advanced. */
  constructor(cpuMsMax = 10_000) {
    const workerData = { heartbeats: this.#heartbeats, cpuMsMax };
    this.#thread = new Worker(resolve('test/generated/watchdog-thread.mjs'), { workerData });
    this.#thread.on('message', (functions: string[]) => {
      const error = new Error(
        `the program spins: it used ${cpuMsMax} ms of CPU at one instant, in ${functions.join(' < ')}`,
      );
      for (const { fail } of this.#watched) fail(error);
    });
    this.#thread.unref();
  }

  /** Settles like `run`, unless the watchdog interrupts it. The programs that run beside it then fail too. */
  async watch<T>(clock: Clock, run: () => Promise<T>): Promise<T> {
    const { promise: interrupted, reject: fail } = Promise.withResolvers<never>();
    const program = { clock, seenMs: clock.monotonicMs(), fail };
    Atomics.add(this.#heartbeats, 0, 1);
    this.#watched.add(program);
    try {
      return await Promise.race([run(), interrupted]);
    } finally {
      this.#watched.delete(program);
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#thread.terminate();
  }

  /** A spin that lets the event loop run still stalls virtual time, so a heartbeat also needs each clock to advance. */
  #beat(): void {
    const programs = [...this.#watched];
    if (programs.every(({ clock, seenMs }) => clock.monotonicMs() > seenMs)) Atomics.add(this.#heartbeats, 0, 1);
    for (const program of programs) program.seenMs = program.clock.monotonicMs();
  }
}

let shared: Watchdog | undefined;
afterAll(() => shared?.close());

/** Runs a program, whose time is `clock`, under the watchdog of the current spec. */
export function watched<T>(clock: Clock, run: () => Promise<T>): Promise<T> {
  return (shared ??= new Watchdog()).watch(clock, run);
}
