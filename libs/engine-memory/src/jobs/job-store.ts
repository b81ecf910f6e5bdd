import type { ChannelSpec, JobStore, EngineQueue } from '@trunkline/bus/engine';
import { MemoryMoves } from './queue-moves.js';
import { nowOf } from './queue.js';
import { type JobStoreHost, MemoryEngineQueue } from './engine-queue.js';

/** One engine's access to the queues of a {@link MemoryStore}. */
export class MemoryJobStore implements JobStore {
  readonly moves: MemoryMoves;
  readonly #host: JobStoreHost;

  constructor(host: Omit<JobStoreHost, 'closers'>) {
    this.#host = { ...host, closers: new Set() };
    this.moves = new MemoryMoves(host);
  }

  async open(spec: ChannelSpec): Promise<EngineQueue | undefined> {
    const { store, takesQueues, requireOpen } = this.#host;
    requireOpen();
    store.changes += 1;
    if (takesQueues) store.ensureQueue(spec);
    return await this.find(spec.channel);
  }

  async find(channel: string): Promise<EngineQueue | undefined> {
    this.#host.requireOpen();
    const queue = this.#host.store.queueOf(channel);
    return queue && new MemoryEngineQueue(queue, this.#host);
  }

  async disown(channel: string): Promise<boolean> {
    this.#host.requireOpen();
    return this.#host.store.disown(channel);
  }

  async skipBacklog(channel: string): Promise<number> {
    const { store, clock, requireOpen } = this.#host;
    requireOpen();
    const [queue, now] = [store.queueOf(channel), nowOf(clock)];
    if (queue === undefined || queue.moveStage !== undefined) return 0;
    const machine = queue.machineAt(now);
    if (!machine.touch() || queue.members.size > 0) return 0;
    queue.changed();
    return machine.purge({ states: ['waiting', 'retrying'] }, now);
  }

  async close(): Promise<void> {
    for (const close of Array.from(this.#host.closers)) await close();
    this.#host.closers.clear();
  }
}
