import type { Delivery, OutgoingMessage, StoredJob } from '@trunkline/bus/engine';
import { type JobAdmission, JobMachine, type MachineJob, type Now, jobOptionsOf } from '@trunkline/job-store';
import { type Clock, type Timer, soon } from '@trunkline/kernel';
import { sizeOf } from '../compaction.js';
import type { JobSink, PartitionLimits } from '../partition.js';

/** Longer timers overflow in Node. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** A worker, as seen by its queue. */
export interface QueueMember {
  revoked(token: number): void;
}

export function nowOf(clock: Clock): Now {
  return { wallMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
}

/** Calls `wake` when time next changes the machine. */
export function timerFor(machine: JobMachine, clock: Clock, wake: () => void): Timer | undefined {
  const delayMs = machine.nextDeadlineInMs(nowOf(clock));
  return delayMs === Infinity ? undefined : clock.after(Math.min(Math.ceil(delayMs), TIMER_MS_MAX), wake);
}

/**
 * The jobs of one channel: one machine for all its partitions, and the records that the machine needs. The partitions
 * drop their oldest messages like those of a topic. It has no timer, because each caller brings its clock.
 */
export class MemoryQueue implements JobSink {
  readonly members = new Map<string, QueueMember>();
  /** Called after the jobs have changed, for claims that wait. */
  readonly watchers = new Set<() => void>();
  /** Ends the waits for jobs and updates when the queue is disowned. */
  readonly waits = new Set<() => void>();
  readonly #finishWaiters = new Map<string, Set<(job: StoredJob) => void>>();
  isDisowned = false;
  /** Set if the channel was plain before. */
  moveStage: 'importing' | 'stored' | undefined;
  readonly #machine: JobMachine;
  readonly #records = new Map<number, Delivery>();
  #recordBytes = 0;
  #isNotifying = false;
  #workers = 0;
  /** The monotonic time less the wall time, at the latest call that had both. A record has only a wall time. */
  #clockOffsetMs = 0;

  constructor(
    readonly channel: string,
    private readonly limits: PartitionLimits,
  ) {
    this.#machine = new JobMachine({
      listener: {
        finished: (job) => {
          for (const resolve of this.#finishWaiters.get(job.id!) ?? []) resolve(storedJob(job, true));
        },
        revoked: (worker, token) => this.members.get(worker)?.revoked(token),
        freed: (handle) => this.#free(handle),
      },
    });
  }

  /** The unfinished jobs, and the finished ones that keep their records. */
  get count(): number {
    return this.#records.size;
  }

  fits(message: OutgoingMessage): boolean {
    const { messagesMax, bytesMax } = this.limits;
    return this.count === 0 || (this.count < messagesMax && this.#recordBytes + sizeOf(message) <= bytesMax);
  }

  add(record: Delivery): JobAdmission {
    const { key, value, headers, timestampMs } = record;
    const offset = this.#machine.nextOffset;
    const bytes = (key?.length ?? 0) + (value?.length ?? 0);
    const now = { wallMs: timestampMs, monotonicMs: timestampMs + this.#clockOffsetMs };
    this.#machine.advance(now);
    const options = jobOptionsOf(headers);
    const result = options.history?.state === 'completed' && value?.length ? value : undefined;
    // The machine frees the record of an imported outcome while it adds it.
    this.#records.set(offset, record);
    this.#recordBytes += sizeOf(record);
    const isAdded = this.#machine.add({ ...options, offset, bytes, timestampMs, key, result }, now);
    if (!isAdded) this.#free(offset);
    this.changed();
    return isAdded && options.set === undefined ? 'added' : this.#machine.admission(offset);
  }

  /** The machine, brought up to the caller's time. */
  machineAt(now: Now): JobMachine {
    this.#clockOffsetMs = now.monotonicMs - now.wallMs;
    this.#machine.advance(now);
    return this.#machine;
  }

  record(handle: number | undefined): Delivery | undefined {
    return handle === undefined ? undefined : this.#records.get(handle);
  }

  records(): MapIterator<Delivery> {
    return this.#records.values();
  }

  /** Returns a function that ends the wait. */
  onFinished(id: string, notify: (job: StoredJob) => void): () => void {
    const waiters = this.#finishWaiters.get(id) ?? new Set();
    this.#finishWaiters.set(id, waiters.add(notify));
    return () => {
      if (waiters.delete(notify) && waiters.size === 0) this.#finishWaiters.delete(id);
    };
  }

  /** Adds a worker, and returns its name. */
  join(member: QueueMember): string {
    const name = String(++this.#workers);
    this.members.set(name, member);
    return name;
  }

  /** Notifies the watchers at the end of this tick, so that they see all of its changes together. */
  changed(): void {
    if (this.#isNotifying || this.watchers.size === 0) return;
    this.#isNotifying = true;
    soon(() => {
      this.#isNotifying = false;
      for (const notify of Array.from(this.watchers)) notify();
    });
  }

  /** Returns false if the channel's messages no longer tell the whole state. */
  disown(): boolean {
    if (!this.#machine.isUntouched || this.members.size > 0 || this.moveStage !== undefined) return false;
    this.isDisowned = true;
    for (const end of this.waits) end();
    return true;
  }

  #free(handle: number): void {
    this.#recordBytes -= sizeOf(this.#records.get(handle)!);
    this.#records.delete(handle);
  }
}

export function storedJob(
  { payload: _payload, stack: _stack, result, ...info }: MachineJob,
  withResult = false,
): StoredJob {
  return withResult && typeof result === 'object' ? { ...info, result } : info;
}

export function storedJobWithStack(job: MachineJob): StoredJob {
  return typeof job.stack === 'string' ? { ...storedJob(job), stack: job.stack } : storedJob(job);
}
