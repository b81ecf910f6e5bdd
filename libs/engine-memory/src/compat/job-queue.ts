import type { Delivery } from '@trunkline/bus/engine';
import { Deque } from '@trunkline/kernel';

/** An unfinished message of a lease group. */
export interface Job {
  /** Its next delivery. */
  delivery: Delivery;
  readonly keyQueue: KeyQueue;
}

/** The jobs of one key, or all unordered jobs. */
interface KeyQueue {
  /** Undefined for unordered jobs. */
  readonly key: string | undefined;
  /** The jobs that are neither leased nor delayed. */
  readonly jobs: Deque<Job>;
}

/** The available jobs of one channel. Keys take turns, and the unordered jobs together count as one key. */
export class JobQueue {
  readonly #byKey = new Map<string, KeyQueue>();
  readonly #unordered = keyQueue(undefined);
  readonly #turns = new Deque<KeyQueue>();

  constructor(readonly isOrdered: boolean) {}

  get isEmpty(): boolean {
    return this.#turns.isEmpty;
  }

  add(delivery: Delivery): Job {
    const key = this.isOrdered && delivery.key !== null ? Buffer.from(delivery.key).toString('latin1') : undefined;
    const known = key === undefined ? this.#unordered : this.#byKey.get(key);
    const queue = known ?? keyQueue(key);
    if (key !== undefined) this.#byKey.set(key, queue);
    if (known === undefined || (key === undefined && queue.jobs.isEmpty)) this.#turns.push(queue);
    const job: Job = { delivery, keyQueue: queue };
    queue.jobs.push(job);
    return job;
  }

  /** Takes the next job. Its key gets no turn until the job is finished or put back. */
  take(): Job | undefined {
    const queue = this.#turns.shift();
    const job = queue?.jobs.shift();
    if (queue === this.#unordered && !queue.jobs.isEmpty) this.#turns.push(queue);
    return job;
  }

  /** Makes a job that was taken the next one. */
  putBack(job: Job): void {
    const queue = job.keyQueue;
    if (queue !== this.#unordered || queue.jobs.isEmpty) this.#turns.unshift(queue);
    queue.jobs.unshift(job);
  }

  finish({ keyQueue: queue }: Job): void {
    if (queue.key === undefined) return;
    if (queue.jobs.isEmpty) this.#byKey.delete(queue.key);
    else this.#turns.push(queue);
  }
}

/** Whether another job waits for this one, which was taken. */
export function hasSuccessor({ keyQueue: queue }: Job): boolean {
  return queue.key !== undefined && !queue.jobs.isEmpty;
}

function keyQueue(key: string | undefined): KeyQueue {
  return { key, jobs: new Deque() };
}
