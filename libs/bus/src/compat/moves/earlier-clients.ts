import type { BusContext } from '../../core/context.js';
import type { QueueMoves } from '../../core/port/queue-moves.js';
import { errorMessage } from '../../core/errors/thrown-value.js';

const CHECK_MS_MAX = 10_000;

/** Decides whether the earlier releases have been gone for long enough. All queues of a process share it. */
export class EarlierClients {
  #checkedAtMs = -Infinity;
  #checking: Promise<void> | undefined;
  #absentSinceMs: number | undefined;
  #problem: string | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'limits'>,
    private readonly moves: QueueMoves,
  ) {}

  /** Why no queue may move now; undefined if one may. With `isFinal`, it does not rely on an earlier check. */
  async obstacle(isFinal = false): Promise<string | undefined> {
    const { clock, limits } = this.deps;
    if (isFinal || clock.monotonicMs() - this.#checkedAtMs >= Math.min(CHECK_MS_MAX, limits.moveQueuesAfterMs / 3)) {
      this.#checking ??= this.#check().finally(() => (this.#checking = undefined));
      await this.#checking;
    }
    if (this.#absentSinceMs === undefined) return this.#problem;
    if (clock.monotonicMs() - this.#absentSinceMs >= limits.moveQueuesAfterMs) return undefined;
    return `no process of an earlier release may connect for ${limits.moveQueuesAfterMs} ms (limits.moveQueuesAfterMs)`;
  }

  async #check(): Promise<void> {
    try {
      const clients = await this.moves.earlierClients();
      this.#problem =
        clients.length === 0
          ? undefined
          : `processes of an earlier release must disconnect (${clients.slice(0, 3).join('; ')})`;
    } catch (reason) {
      this.#problem = `the server must report its clients (${errorMessage(reason)})`;
    }
    this.#checkedAtMs = this.deps.clock.monotonicMs();
    this.#absentSinceMs = this.#problem === undefined ? (this.#absentSinceMs ?? this.#checkedAtMs) : undefined;
  }
}
