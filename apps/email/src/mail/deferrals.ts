import { Injectable } from '@nestjs/common';
import { type Message, Reject, RetryLater } from 'trunkline';

const MAX_DELAY_MS = 900_000;
/**
 * How long an e-mail is retried while the mail server defers it or is unreachable: five days (RFC 5321, section
 * 4.5.4.1).
 */
export const GIVE_UP_MS = 432_000_000;
/** Health reports a deferred e-mail from this attempt on. Fewer deferrals are routine. */
const REPORTED_ATTEMPT = 4;

/** Retries the e-mails that the server defers. The server is working, so they must not open the circuit breaker. */
@Injectable()
export class Deferrals {
  #latest = { reply: '', untilMs: 0 };

  /** For health: the reply to an e-mail that was deferred repeatedly, until its next attempt. */
  get problem(): string | undefined {
    return Date.now() < this.#latest.untilMs ? `SMTP defers e-mails: ${this.#latest.reply}` : undefined;
  }

  /** Returns the error for the handler to throw. */
  defer({ attempt, timestampMs }: Message, reply: string): Error {
    const isRepeated = attempt >= REPORTED_ATTEMPT;
    if (isRepeated && Date.now() - timestampMs > GIVE_UP_MS)
      return new Reject(`SMTP ${reply} (deferred for five days)`);
    const delayMs = Math.min(1_000 * 2 ** (attempt - 1), MAX_DELAY_MS);
    const untilMs = Date.now() + delayMs;
    if (isRepeated && untilMs > this.#latest.untilMs) this.#latest = { reply, untilMs };
    return new RetryLater(delayMs, reply);
  }
}
