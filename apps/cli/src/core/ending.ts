import type { Host } from './host.js';

/** How long tidying up may take once somebody wants the program to end, ms. */
const TIDY_MS_MAX = 5_000;
const SIGNAL_CODES = { SIGINT: 130, SIGTERM: 143 } as const;

type Tidy = () => Promise<void>;

/**
 * The end of the process: what was opened is closed in the opposite order, once, in bounded time, whether the command is
 * through, failed, or was interrupted.
 */
export class Ending {
  readonly #aborting = new AbortController();
  readonly #tidies: Tidy[] = [];
  #tidying: Promise<void> | undefined;
  /** What Ctrl-C ends with: 0 where it is how a command is meant to end. */
  interruptedCode: number | undefined;
  /** The exit code when the reader of standard output closes the pipe. */
  closedOutputCode = 0;

  /** Aborted by the first signal. */
  get signal(): AbortSignal {
    return this.#aborting.signal;
  }

  /** Called before the process ends; may do what it likes for five seconds. */
  before(tidy: Tidy): void {
    this.#tidies.push(tidy);
  }

  tidy(): Promise<void> {
    this.#tidying ??= this.#tidy();
    return this.#tidying;
  }

  /** The first signal tidies up and ends; a second one ends at once. */
  listen(host: Host): void {
    for (const signal of ['SIGINT', 'SIGTERM'] as const) {
      host.on(signal, () => {
        const code = this.interruptedCode ?? SIGNAL_CODES[signal];
        if (this.signal.aborted) return host.exit(code);
        this.#aborting.abort();
        void this.tidy().finally(() => host.exit(code));
      });
    }
    // Whoever read our output has read enough: `trunkline consume orders | head`.
    host.stdout.on('error', (reason: NodeJS.ErrnoException) => {
      if (this.signal.aborted) return;
      const isClosed = reason.code === 'EPIPE';
      if (!isClosed) host.stderr.write(`trunkline: cannot write to standard output: ${reason.message}\n`);
      this.#aborting.abort();
      void this.tidy().finally(() => host.exit(isClosed ? this.closedOutputCode : 1));
    });
  }

  async #tidy(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, TIDY_MS_MAX).unref()));
    const all = async (): Promise<void> => {
      for (const tidy of this.#tidies.toReversed()) await tidy().catch(() => {});
    };
    await Promise.race([all(), late]);
    clearTimeout(timer);
  }
}
