import type { BusContext } from '../../core/context.js';
import { engineOf } from '../../core/engine-roles.js';
import type { TrunklineError } from '../../core/errors/error.js';
import { serverFullError } from '../../core/errors/server-full.js';

/** A process that is not ready receives no traffic, so it may never send again. Its rejections must therefore expire. */
const REJECTION_EXPIRY_MS = 30_000;

/** The latest rejection of each channel. */
type Rejections = Map<string, { readonly detail: string; readonly atMs: number }>;

/** Remembers, for health, the channels whose latest send a reachable server could not store. */
export class RejectedSends {
  readonly #full: Rejections = new Map();
  readonly #unavailable: Rejections = new Map();

  constructor(private readonly deps: Pick<BusContext, 'clock' | 'engine'>) {}

  get whyFull(): string | undefined {
    return this.#describe(this.#full);
  }

  /** The server has another problem than space, such as too few replicas. */
  get whyUnavailable(): string | undefined {
    return this.#describe(this.#unavailable);
  }

  /**
   * An auxiliary send counts only on a full server. That is a reply or an item, whose receiver may be gone, or a repair
   * such as a dead letter, whose sender reports the failure itself.
   */
  readonly record = (channel: string, error: TrunklineError | undefined, isAuxiliary: boolean = false): void => {
    if (error === undefined) {
      if (this.#full.size > 0) this.#full.delete(channel);
      if (this.#unavailable.size > 0) this.#unavailable.delete(channel);
      return;
    }
    const { clock, engine } = this.deps;
    const rejection = { detail: error.detail, atMs: clock.monotonicMs() };
    if (serverFullError(error) !== undefined) return void this.#full.set(channel, rejection);
    if (error.code !== 'ENGINE_UNAVAILABLE' || isAuxiliary) return;
    // The engine reports an unreachable server itself, and notices its return without a send.
    if (engineOf(engine, channel).capabilities.whyUnreachable?.() === undefined)
      this.#unavailable.set(channel, rejection);
  };

  #describe(rejections: Rejections): string | undefined {
    for (const [channel, { detail, atMs }] of rejections) {
      if (this.deps.clock.monotonicMs() - atMs < REJECTION_EXPIRY_MS) return `cannot send to ${channel}: ${detail}`;
      rejections.delete(channel);
    }
    return undefined;
  }
}
