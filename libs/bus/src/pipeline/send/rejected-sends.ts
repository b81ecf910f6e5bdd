import type { BusContext } from '../../core/context.js';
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

  /** The failure of a reply or a stream's frame counts only on a full server, because its receiver may be gone. */
  readonly record = (channel: string, error: TrunklineError | undefined, isFrame: boolean = false): void => {
    if (error === undefined) {
      if (this.#rejections.size > 0) this.#rejections.delete(channel);
      return;
    }
    const { clock, engine } = this.deps;
    const isServerFull = serverFullError(error) !== undefined;
    const isUnavailable = error.code === 'ENGINE_UNAVAILABLE' && !isFrame;
    // The engine reports an unreachable server itself, and notices its return without a send.
    if (isServerFull || (isUnavailable && engine.capabilities.whyUnreachable?.() === undefined))
      this.#rejections.set(channel, { detail: error.detail, atMs: clock.monotonicMs(), isServerFull });
  };

  #describe(wantsFull: boolean): string | undefined {
    for (const [channel, { detail, atMs, isServerFull }] of this.#rejections) {
      if (this.deps.clock.monotonicMs() - atMs >= REJECTION_EXPIRY_MS) this.#rejections.delete(channel);
      else if (isServerFull === wantsFull) return `cannot send to ${channel}: ${detail}`;
    }
    return undefined;
  }
}
