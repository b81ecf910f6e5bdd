import type { BusContext } from '../../core/context.js';
import { engineOf } from '../../core/engine-roles.js';
import type { TrunklineError } from '../../core/errors/error.js';
import { serverFullError } from '../../core/errors/server-full.js';

/** A process that is not ready receives no traffic, so it may never send again. Its rejections must therefore expire. */
const REJECTION_EXPIRY_MS = 30_000;

interface Rejection {
  readonly detail: string;
  readonly atMs: number;
  readonly isServerFull: boolean;
}

/** Remembers, for health, the channels whose latest send a reachable server could not store. */
export class RejectedSends {
  readonly #rejections = new Map<string, Rejection>();

  constructor(private readonly deps: Pick<BusContext, 'clock' | 'engine'>) {}

  get whyFull(): string | undefined {
    return this.#describe(true);
  }

  /** The server has another problem than space, such as too few replicas. */
  get whyUnavailable(): string | undefined {
    return this.#describe(false);
  }

  /**
   * An auxiliary send counts only on a full server. That is a reply or an item, whose receiver may be gone, or a repair
   * such as a dead letter, whose sender reports the failure itself.
   */
  readonly record = (channel: string, error: TrunklineError | undefined, isAuxiliary: boolean = false): void => {
    if (error === undefined) {
      if (this.#rejections.size > 0) this.#rejections.delete(channel);
      return;
    }
    const [atMs, known] = [this.deps.clock.monotonicMs(), this.#rejections.get(channel)];
    const isServerFull = serverFullError(error) !== undefined;
    if (!isServerFull) {
      if (error.code !== 'ENGINE_UNAVAILABLE' || isAuxiliary) return;
      if (known?.isServerFull === true && atMs - known.atMs < REJECTION_EXPIRY_MS) return;
      // The engine reports an unreachable server itself, and notices its return without a send.
      if (engineOf(this.deps.engine, channel).capabilities.whyUnreachable?.() !== undefined) return;
    }
    this.#rejections.set(channel, { detail: error.detail, atMs, isServerFull });
  };

  #describe(wantsFull: boolean): string | undefined {
    for (const [channel, { detail, atMs, isServerFull }] of this.#rejections) {
      if (this.deps.clock.monotonicMs() - atMs >= REJECTION_EXPIRY_MS) this.#rejections.delete(channel);
      else if (isServerFull === wantsFull) return `cannot send to ${channel}: ${detail}`;
    }
    return undefined;
  }
}
