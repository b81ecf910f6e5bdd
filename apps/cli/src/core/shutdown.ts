import type { Host } from './host.js';

/** Time limit for all cleanup steps together. */
const CLEANUP_TIMEOUT_MS = 5_000;
const SIGNAL_CODES = { SIGINT: 130, SIGTERM: 143 } as const;

type Cleanup = () => Promise<void>;

/**
 * Closes what a command opened: in reverse order, once and within a time limit, whether the command succeeded, failed
 * or was interrupted.
 */
export class Shutdown {
  readonly #abortController = new AbortController();
  readonly #cleanups: Cleanup[] = [];
  #cleanupDone: Promise<void> | undefined;
  /** Overrides the exit code after a signal. It is 0 for commands that are normally stopped with Ctrl-C. */
  interruptedCode: number | undefined;
  /** The exit code when the reader of standard output closes the pipe. */
  closedOutputCode = 0;

  /** Aborted by the first signal. */
  get signal(): AbortSignal {
    return this.#abortController.signal;
  }

  /** Registers a cleanup step to run before the process exits. All steps share a limit of five seconds. */
  addCleanup(cleanup: Cleanup): void {
    this.#cleanups.push(cleanup);
  }

  cleanup(): Promise<void> {
    this.#cleanupDone ??= this.#runCleanups();
    return this.#cleanupDone;
  }

  /** The first signal cleans up and exits. A second signal exits immediately. */
  listen(host: Host): void {
    for (const signal of ['SIGINT', 'SIGTERM'] as const) {
      host.on(signal, () => {
        const code = this.interruptedCode ?? SIGNAL_CODES[signal];
        if (this.signal.aborted) return host.exit(code);
        this.#abortController.abort();
        void this.cleanup().finally(() => host.exit(code));
      });
    }
    // EPIPE means that the reader closed the pipe, as in `trunkline consume orders | head`.
    host.stdout.on('error', (reason: NodeJS.ErrnoException) => {
      if (this.signal.aborted) return;
      const isClosed = reason.code === 'EPIPE';
      if (!isClosed) host.stderr.write(`trunkline: cannot write to standard output: ${reason.message}\n`);
      this.#abortController.abort();
      void this.cleanup().finally(() => host.exit(isClosed ? this.closedOutputCode : 1));
    });
  }

  async #runCleanups(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<void>((resolve) => (timer = setTimeout(resolve, CLEANUP_TIMEOUT_MS).unref()));
    const runAll = async (): Promise<void> => {
      for (const cleanup of this.#cleanups.toReversed()) await cleanup().catch(() => {});
    };
    await Promise.race([runAll(), timeout]);
    clearTimeout(timer);
  }
}
