import { setTimeout as sleep } from 'node:timers/promises';
import type { OnApplicationShutdown } from '@nestjs/common';
import { type SendMailOptions, type Transporter, createTransport } from 'nodemailer';
import { SmtpError, type SmtpFailure, toSmtpError } from './smtp-error.js';

/**
 * The timeout for connecting and for the greeting. Later replies have nodemailer's 10 minutes, as RFC 5321 asks in
 * section 4.5.3.2: a server that is still checking an e-mail delivers it even if the client has given up.
 */
const CONNECT_TIMEOUT_MS = 20_000;
/**
 * The nodemailer options in the SMTP URL that concern the whole pool, and so must not be applied to each connection.
 */
const POOL_OPTIONS = ['maxConnections', 'rateLimit', 'rateDelta'];

type Mail = SendMailOptions & { readonly from: string };

/**
 * A pool of SMTP connections, with one for each concurrent send. Nodemailer's own pool would keep using a connection on
 * which the server accepts no more e-mails. Each connection is therefore a separate nodemailer transport here, which
 * can be closed individually.
 */
export class SmtpPool implements OnApplicationShutdown {
  readonly #url: string;
  /** The URL without its password. */
  readonly #server: string;
  /** The time between two e-mails that the URL's `rateLimit` and `rateDelta` ask for. */
  readonly #intervalMs: number;
  readonly #idle: Transporter[] = [];
  /** The connections that are sending, each with the time at which its send started, oldest first. */
  readonly #busy = new Map<Transporter, number>();
  #nextSendAtMs = 0;
  #isClosed = false;

  constructor(smtpUrl: string) {
    const url = new URL(smtpUrl);
    const numberOf = (name: string): number => Number(url.searchParams.get(name));
    this.#intervalMs = numberOf('rateLimit') > 0 ? (numberOf('rateDelta') || 1_000) / numberOf('rateLimit') : 0;
    for (const name of POOL_OPTIONS) url.searchParams.delete(name);
    this.#url = url.href;
    this.#server = `${url.protocol}//${url.host}`;
  }

  /** For health: set while the server is slow to take an e-mail, long before the send times out. */
  get problem(): string | undefined {
    const [sinceMs = Infinity] = this.#busy.values();
    const waitedMs = performance.now() - sinceMs;
    if (waitedMs <= CONNECT_TIMEOUT_MS) return undefined;
    return `an e-mail has waited ${Math.round(waitedMs / 1_000)} s for the mail server ${this.#server} (SMTP_URL)`;
  }

  /** Resolves once the server has accepted the e-mail. Rejects with {@link SmtpError}. */
  async send(mail: Mail): Promise<void> {
    if (this.#intervalMs > 0) await this.#waitForRate();
    const used = this.#idle.pop();
    try {
      await this.#sendOn(used ?? this.#connect(), mail);
    } catch (reason) {
      // Some servers accept only a few e-mails per connection, so retry once on a new one. The error reply proves that
      // this e-mail was not accepted.
      const mayBeExhausted = reason instanceof SmtpError && reason.replyCode >= 400 && !reason.isPermanent;
      if (used === undefined || !mayBeExhausted) throw reason;
      await this.#sendOn(this.#connect(), mail);
    }
  }

  /**
   * Closes all connections. The bus has already waited for the e-mails in flight, so any send that is still running is
   * aborted.
   */
  onApplicationShutdown(): void {
    this.#isClosed = true;
    for (const connection of [...this.#idle.splice(0), ...this.#busy.keys()]) connection.close({ force: true });
  }

  async #waitForRate(): Promise<void> {
    const nowMs = performance.now();
    const atMs = Math.max(nowMs, this.#nextSendAtMs);
    this.#nextSendAtMs = atMs + this.#intervalMs;
    await sleep(atMs - nowMs, undefined, { ref: false });
  }

  /** Creates a transport with a single connection. Options in the SMTP URL override the defaults that are set here. */
  #connect(): Transporter {
    if (this.#isClosed) throw new SmtpError(0, 'connection', 'the service is shutting down');
    const timeouts = { connectionTimeout: CONNECT_TIMEOUT_MS, greetingTimeout: CONNECT_TIMEOUT_MS };
    return createTransport({ url: this.#url, pool: true, maxConnections: 1, ...timeouts });
  }

  async #sendOn(connection: Transporter, mail: Mail): Promise<void> {
    this.#busy.set(connection, performance.now());
    try {
      const { rejectedErrors: [rejection] = [] } = await connection.sendMail(mail);
      if (rejection !== undefined) throw rejection; // With `lmtp`, a rejection after DATA is part of the result.
      this.#idle.push(connection);
    } catch (reason) {
      const error = toSmtpError(reason as SmtpFailure, this.#server, mail.from);
      if (error.isPermanent) this.#idle.push(connection);
      else connection.close();
      throw error;
    } finally {
      this.#busy.delete(connection);
    }
  }
}
