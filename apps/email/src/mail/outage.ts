import { Logger } from '@nestjs/common';
import { GrowingPause, type HandlerLane } from '@trunkline/nest';
import { nodeClock } from '@trunkline/platform';

const REJECTED_FIRST_MS = 250;
const REJECTED_MAX_MS = 30_000;

/** Pauses sending while the mail server is unreachable or rejects this account. E-mails wait in the queue meanwhile. */
export class Outage {
  readonly #logger = new Logger('Smtp');
  readonly #pause = new GrowingPause(nodeClock);
  #current: { readonly sinceMs: number; readonly reason: string } | undefined;
  #check: Promise<boolean> | undefined;
  #isUnreachable = false;
  #rejectedTimer: NodeJS.Timeout | undefined;
  #rejectedPauseMs = REJECTED_FIRST_MS;
  #isClosed = false;

  constructor(
    private readonly sending: HandlerLane,
    private readonly answers: () => Promise<boolean>,
  ) {}

  /** When the current outage started, in ms since 1970. */
  get sinceMs(): number | undefined {
    return this.#current?.sinceMs;
  }

  /** The latest error of the current outage. */
  get reason(): string | undefined {
    return this.#current?.reason;
  }

  /**
   * Checks whether the server is to blame for an e-mail that got no reply. Concurrent failures share one check. If it is,
   * sending is paused and the server is polled until it responds.
   */
  isOn(reason: string): Promise<boolean> {
    this.#check ??= this.#checkServer(reason);
    return this.#check;
  }

  /**
   * The server rejected the login, the sender or the quota. Only an e-mail can show that all of them are accepted again, so
   * sending resumes after a backoff, and the outage lasts until {@link accountAccepted}.
   */
  accountRejected(reason: string): void {
    this.#start(reason);
    if (this.#rejectedTimer !== undefined || this.#isClosed) return;
    this.#rejectedTimer = setTimeout(() => {
      this.#rejectedTimer = undefined;
      this.#resume();
    }, this.#rejectedPauseMs);
    this.#rejectedPauseMs = Math.min(REJECTED_MAX_MS, this.#rejectedPauseMs * 2);
  }

  /** The server accepted an e-mail, or rejected it for a reason of its own. */
  accountAccepted(): void {
    this.#rejectedPauseMs = REJECTED_FIRST_MS;
    if (!this.#isUnreachable) this.#current = undefined;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#rejectedTimer);
    this.#pause.wake();
  }

  async #checkServer(reason: string): Promise<boolean> {
    if (await this.answers()) {
      this.#check = undefined;
      return false;
    }
    this.#isUnreachable = true;
    this.#start(reason);
    void this.#waitForServer();
    return true;
  }

  async #waitForServer(): Promise<void> {
    do await this.#pause.pause();
    while (!this.#isClosed && !(await this.answers()));
    this.#pause.reset();
    this.#isUnreachable = false;
    this.#current = undefined;
    this.#check = undefined;
    this.#resume();
  }

  #start(reason: string): void {
    if (this.#current === undefined) this.#logger.warn(`sending is paused: ${reason}`);
    this.#current = { sinceMs: this.#current?.sinceMs ?? Date.now(), reason };
    this.sending.pause();
  }

  #resume(): void {
    if (!this.#isUnreachable && this.#rejectedTimer === undefined) this.sending.resume();
  }
}
