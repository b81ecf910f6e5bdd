import { setImmediate as nextTick } from 'node:timers/promises';
import type { BusEngine } from '@trunkline/bus';
import { MemoryStore } from '@trunkline/engine-memory';
import type { Clock } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';
import { killableProcess } from './killable-process.js';

/** What one bus runs on. */
export interface Process {
  readonly engine: BusEngine;
  readonly clock: Clock;
  /** Ends the process abruptly. Absent on a real server, whose clients share the test's process. */
  readonly kill?: () => Promise<void>;
}

/** An empty server for one program. */
export interface Environment {
  readonly clock: Clock;
  /** How late a process may act, on a busy machine. */
  readonly slackMs: number;
  /** Connects another process. */
  connect(): Process;
  close(): Promise<void>;
}

/** The clock jumps to the next timer whenever nothing else can run, so a program always takes the same course. */
export function inVirtualTime(): Promise<Environment> {
  const clock = new VirtualClock();
  const store = new MemoryStore();
  const closing = new AbortController();
  const advance = async (): Promise<void> => {
    for (await nextTick(); !closing.signal.aborted; await nextTick()) {
      if (!process.getActiveResourcesInfo().includes('Immediate')) clock.advance(clock.untilNextMs ?? 0);
    }
  };
  const advancing = advance();
  const close = (): Promise<void> => {
    closing.abort();
    return advancing;
  };
  return Promise.resolve({ clock, slackMs: 0, connect: () => killableProcess(store, clock), close });
}
