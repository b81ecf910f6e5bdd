import { withoutSubscriber } from '../connection/subscribers.js';
import type { RedisContext } from '../context.js';
import type { JobPartition } from './job-partition.js';
import { readList } from './replies.js';

/** The interval of a queue's polls while it has leases. */
export const HEARTBEAT_MS = 1_000;
/** A worker without a heartbeat and a subscription for this long has crashed. It is longer than the reconnect backoff. */
const DISCONNECTED_MS = 1_900;
/** After an outage of its own, a process leaves the others this long to reconnect too. */
const OUTAGE_GRACE_MS = 5_000;

interface Suspect {
  readonly heartbeat: number;
  /** On the monotonic clock. It is infinite once the worker's leases have been taken over. */
  sinceMs: number;
}

/**
 * Takes over the leases of a partition's crashed workers long before they expire. Redis drops the subscription of a dead
 * process. A worker with a blocked event loop keeps it, and one that reconnects resumes its heartbeats.
 */
export class CrashDetector {
  #suspects = new Map<string, Suspect>();
  #graceUntilMs = 0;
  #isChecking = false;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
  ) {}

  reportOutage(): void {
    this.#suspects.clear();
    this.#graceUntilMs = this.context.settings.clock.monotonicMs() + OUTAGE_GRACE_MS;
  }

  /** Takes the other workers, each with a number that its heartbeats change. Never rejects. */
  async check(heartbeats: ReadonlyMap<string, number>): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      await this.#check(heartbeats);
    } catch {
      this.reportOutage();
    }
    this.#isChecking = false;
  }

  async #check(heartbeats: ReadonlyMap<string, number>): Promise<void> {
    const absent = await withoutSubscriber(this.context.reads, [...heartbeats.keys()]);
    const nowMs = this.context.settings.clock.monotonicMs();
    this.#suspects = new Map(
      absent.map((name) => {
        const [known, heartbeat] = [this.#suspects.get(name), heartbeats.get(name)!];
        return [name, known?.heartbeat === heartbeat ? known : { heartbeat, sinceMs: nowMs }];
      }),
    );
    for (const [name, suspect] of this.#suspects) {
      if (nowMs - suspect.sinceMs < DISCONNECTED_MS || nowMs < this.#graceUntilMs) continue;
      await this.#takeOver(name, suspect.heartbeat);
      suspect.sinceMs = Infinity;
    }
  }

  async #takeOver(worker: string, heartbeat: number): Promise<void> {
    let cursor: readonly number[] = [];
    do {
      const reader = await this.partition.request('take_over', [worker, heartbeat, ...cursor]);
      cursor = readList(reader, () => reader.integer());
    } while (cursor.length > 0);
  }
}
