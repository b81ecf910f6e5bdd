import type { EngineRole } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';
import type { OutboxRow } from './outbox-row.js';

/** Only a job has this header. A job that was stored without it is relayed with the events. */
const QUEUE_HEADER = 'tl-queue';
const RECHECK_MS = 5_000;

/** False if the row is a job's, or if it may be a job that was stored without that header. */
export function isEvent({ server, message }: OutboxRow): boolean {
  return server !== undefined && !message.headers.has(QUEUE_HEADER);
}

/**
 * Divides the rows between the two relays of a combined engine. A channel belongs to the relay of its oldest row, which
 * keeps its order. Only the row decides that, so all processes agree without asking a server.
 */
export class RoleFilter {
  readonly #skipped = new Set<string>();
  #clearedAtMs = -Infinity;

  constructor(
    private readonly role: EngineRole,
    private readonly clock: Clock,
  ) {}

  /** The channels of the other relay, whose rows need not be read. */
  get skipped(): readonly string[] {
    return [...this.#skipped];
  }

  /** Forgets the skipped channels periodically, because their oldest rows change. */
  expire(): void {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.#clearedAtMs < RECHECK_MS) return;
    this.#clearedAtMs = nowMs;
    this.#skipped.clear();
  }

  own(rows: readonly OutboxRow[]): readonly OutboxRow[] {
    return rows.filter(({ message: { channel, headers } }) => {
      if (headers.has(QUEUE_HEADER) !== (this.role === 'rest')) this.#skipped.add(channel);
      return !this.#skipped.has(channel);
    });
  }
}
