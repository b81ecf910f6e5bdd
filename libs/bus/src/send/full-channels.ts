import type { Clock } from '@trunkline/kernel';
import type { TrunklineError } from '../core/errors/error.js';
import { serverFullError } from '../core/errors/server-full.js';

/** A process that is not ready receives no traffic, so it may never send again. Its rejections must therefore expire. */
const REMEMBER_MS = 30_000;

/** Remembers the channels whose latest send was rejected by a full server. */
export class FullChannels {
  readonly #rejections = new Map<string, { readonly detail: string; readonly atMs: number }>();

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  /** For health. */
  get problem(): string | undefined {
    for (const [channel, { detail, atMs }] of this.#rejections) {
      if (this.clock.monotonicMs() - atMs < REMEMBER_MS) return `cannot send to ${channel}: ${detail}`;
      this.#rejections.delete(channel);
    }
    return undefined;
  }

  record(channel: string, error: TrunklineError | undefined): void {
    if (error === undefined) {
      if (this.#rejections.size > 0) this.#rejections.delete(channel);
    } else if (serverFullError(error) !== undefined) {
      this.#rejections.set(channel, { detail: error.detail, atMs: this.clock.monotonicMs() });
    }
  }
}
