import { Logger } from '@nestjs/common';
import { ExponentialBackoff, sleep } from '@trunkline/kernel';
import type { RegisteredHandler } from '@trunkline/nest';
import { nodeClock } from '@trunkline/platform';

/** The delays between connection checks while the server is unreachable. */
const POLL_BACKOFF = { initialMs: 20, maxMs: 1_000 };
/** The delays before sending resumes while the server rejects the account. */
const REJECTED_BACKOFF = { initialMs: 250, maxMs: 30_000 };

/** Pauses sending while the mail server is unreachable or rejects this account. E-mails wait in the queue meanwhile. */
export class SmtpOutage {
  readonly #logger = new Logger('Smtp');
  readonly #rejectedBackoff = new ExponentialBackoff(REJECTED_BACKOFF);
  readonly #closed = new AbortController();
  #current: { readonly sinceMs: number; readonly reason: string } | undefined;
  #check: Promise<boolean> | undefined;
  #isUnreachable = false;
  #rejectedTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly handler: RegisteredHandler,
    private readonly isReachable: () => Promise<boolean>,
  ) {}

  /** When the current outage started, as a Unix timestamp in milliseconds. */
  get sinceMs(): number | undefined {
    return this.#current?.sinceMs;
  }

  /** The latest error of the current outage. */
  get reason(): string | undefined {
    return this.#current?.reason;
  }

  /**
   * Checks whether the server is down after an e-mail got no reply. Concurrent failures share one check. If it is down,
   * sending is paused and the server is polled until it responds.
   */
  checkForOutage(reason: string): Promise<boolean> {
    this.#check ??= this.#checkServer(reason);
    return this.#check;
  }

  /**
   * The server rejected the login, the sender or the quota. Only an e-mail can show that all of them are accepted again, so
   * sending resumes after a backoff, and the outage lasts until {@link accountAccepted}.
   */
  accountRejected(reason: string): void {
    this.#start(reason);
    if (this.#rejectedTimer !== undefined || this.#closed.signal.aborted) return;
    this.#rejectedTimer = setTimeout(() => {
      this.#rejectedTimer = undefined;
      this.#resume();
    }, this.#rejectedBackoff.next());
  }

  /** The server accepted an e-mail, or rejected it for a reason that is specific to that e-mail. */
  accountAccepted(): void {
    this.#rejectedBackoff.reset();
    if (!this.#isUnreachable) this.#current = undefined;
  }

  close(): void {
    this.#closed.abort();
    clearTimeout(this.#rejectedTimer);
  }

  async #checkServer(reason: string): Promise<boolean> {
    if (await this.isReachable()) {
      this.#check = undefined;
      return false;
    }
    this.#isUnreachable = true;
    this.#start(reason);
    void this.#waitForServer();
    return true;
  }

  async #waitForServer(): Promise<void> {
    const backoff = new ExponentialBackoff(POLL_BACKOFF);
    do await sleep(nodeClock, backoff.next(), this.#closed.signal);
    while (!this.#closed.signal.aborted && !(await this.isReachable()));
    this.#isUnreachable = false;
    this.#current = undefined;
    this.#check = undefined;
    this.#resume();
  }

  #start(reason: string): void {
    if (this.#current === undefined) this.#logger.warn(`sending is paused: ${reason}`);
    this.#current = { sinceMs: this.#current?.sinceMs ?? Date.now(), reason };
    this.handler.pause();
  }

  #resume(): void {
    if (!this.#isUnreachable && this.#rejectedTimer === undefined) this.handler.resume();
  }
}
