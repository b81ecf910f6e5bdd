import type { Clock } from '@trunkline/kernel';
import type { HandlerConsumer } from '../pipeline/consume/handler-consumer.js';
import type { Channels } from '../core/channels.js';
import type { Contract } from '../core/contracts/contract.js';
import type { Backlog, QueueMetrics } from '../core/monitoring/metrics.js';
import { waitAtMost } from '../core/waiting.js';
import type { AnyQueue } from './queue-backend.js';

/** Bounds the lookup, so that it cannot hold up a metrics scrape. */
const TIMEOUT_MS = 2_000;

interface Declared {
  readonly sends: readonly Contract[];
  readonly reads: readonly Contract[];
  readonly manages: ReadonlyMap<string, Contract>;
}

/** Reads backlogs for metrics. A queue has at most one lookup in flight, which all its gauges share. */
export class BacklogMetrics {
  readonly #pending = new Map<string, Promise<Backlog | undefined>>();

  constructor(
    private readonly deps: { readonly clock: Clock; readonly channels: Channels },
    private readonly read: (queue: AnyQueue) => Promise<Backlog>,
  ) {}

  /** The queues that a process works on or has declared, without those of schedules. */
  of(
    consumers: Iterable<HandlerConsumer>,
    { sends, reads, manages }: Declared,
    bus: { readonly state: string },
  ): QueueMetrics[] {
    const handled = [...consumers].flatMap(({ spec }) =>
      spec.recurrence === undefined ? (this.deps.channels.contractOf(spec.channel) ?? []) : [],
    );
    const queues = [...handled, ...sends, ...reads, ...manages.values()].filter((each) => each.kind === 'queue');
    const byName = new Map(queues.map((queue) => [queue.name, queue]));
    return [...byName].map(([channel, queue]) => ({
      channel,
      backlog: async () => (bus.state === 'running' ? await this.#backlog(queue) : undefined),
    }));
  }

  async #backlog(queue: AnyQueue): Promise<Backlog | undefined> {
    const pending = this.#pending.getOrInsertComputed(queue.name, () =>
      this.read(queue)
        .catch(() => undefined)
        .finally(() => this.#pending.delete(queue.name)),
    );
    return (await waitAtMost(this.deps.clock, TIMEOUT_MS, pending)) ? await pending : undefined;
  }
}
