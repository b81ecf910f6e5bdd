import type { StableMark } from './effects.js';
import type { RaftStorage } from './ports.js';

/** Syncs the log outside the host's queue. One sync runs at a time, and records appended meanwhile share the next. */
export class Syncer {
  #requested: StableMark | undefined;
  #running: Promise<void> | undefined;

  constructor(
    private readonly storage: RaftStorage,
    private readonly done: (mark: StableMark) => void,
    private readonly fail: (reason: unknown) => void,
  ) {}

  request(mark: StableMark): void {
    this.#requested = mark;
    this.#running ??= this.#run();
  }

  /** Resolves when no sync runs. Never rejects. */
  async idle(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    try {
      for (let mark = this.#requested; mark !== undefined; mark = this.#requested) {
        this.#requested = undefined;
        await this.storage.sync();
        this.done(mark);
      }
      this.#running = undefined;
    } catch (reason) {
      this.fail(reason); // `#running` stays set, so a failed sync is never retried.
    }
  }
}
