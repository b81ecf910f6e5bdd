import { type IncomingMessage, type Server, type ServerResponse, createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { asError } from '@trunkline/kernel';
import { SiteCheck } from '@trunkline/platform';
import { simpleParser } from 'mailparser';
import { SMTPServer, type SMTPServerDataStream } from 'smtp-server';
import type { DemoConfig } from './config.js';
import { inboxPage } from './inbox-page.js';
import { MAX_MAILS, MailFolder } from './mail-folder.js';
import type { Mail } from './mail.js';

type InboxConfig = Pick<DemoConfig, 'host' | 'inboxPort' | 'inboxHosts' | 'dataDir'>;

/** Stored bodies are truncated to this many characters. */
const MAX_TEXT_LENGTH = 100_000;

/**
 * A recipient whose address starts with `prefix` is rejected `times` times, to demonstrate retries and dead letters.
 */
const REJECTIONS = [
  { prefix: 'bounce', times: Infinity, code: 550, text: 'no such mailbox here' },
  { prefix: 'busy', times: 2, code: 450, text: 'mailbox busy, try again later' },
  { prefix: 'blocked', times: 1, code: 554, text: '5.7.1 your network is blocked' },
];

/**
 * A local SMTP server for demos and tests. It stores e-mails in a folder and serves them as JSON at `GET /mails` and as a
 * page at `GET /`.
 *
 * Addresses that start with `bounce` always get a permanent error. Those that start with `busy` get a temporary error
 * twice. Those that start with `blocked` get a permanent error once, so a redriven e-mail is accepted.
 */
export class Inbox {
  readonly #smtp: SMTPServer;
  readonly #http: Server;
  readonly #listeners = new Set<(mail: Mail) => void>();
  readonly #rejectionCounts = new Map<string, number>();

  private constructor(
    private readonly folder: MailFolder,
    private readonly sites: SiteCheck,
    private readonly header: string,
  ) {
    this.#smtp = new SMTPServer({
      authOptional: true,
      disabledCommands: ['STARTTLS', 'AUTH'],
      disableReverseLookup: true,
      closeTimeout: 500,
      logger: false,
      onRcptTo: ({ address }, _session, done) => done(this.#rejectionFor(address)),
      onData: (stream, session, done) => {
        const to = session.envelope.rcptTo.map(({ address }) => address).join(', ');
        const reply = async (): Promise<void> => done(await this.#receive(stream, to));
        void reply();
      },
    });
    this.#smtp.on('error', () => {}); // A client that disconnects mid-session must not crash the inbox.
    this.#http = createServer((request, response) => this.#handleHttp(request, response));
  }

  /** Listens for HTTP on `inboxPort`, and for SMTP on a free port. `header` is HTML for the top of the inbox page. */
  static async start({ host, inboxPort, inboxHosts, dataDir }: InboxConfig, header = ''): Promise<Inbox> {
    const sites = new SiteCheck('The inbox', inboxHosts, 'INBOX_ALLOWED_HOSTS');
    const inbox = new Inbox(new MailFolder(join(dataDir, 'inbox')), sites, header);
    await new Promise<void>((resolve, reject) => {
      inbox.#http.once('error', reject).listen(inboxPort, host, resolve);
    });
    await new Promise<void>((resolve, reject) => {
      inbox.#smtp.server.once('error', reject);
      inbox.#smtp.listen(0, host, resolve);
    });
    return inbox;
  }

  get smtpPort(): number {
    return portOf(this.#smtp.server.address());
  }

  get mails(): readonly Mail[] {
    return this.folder.mails;
  }

  /** Calls `listener` with each future e-mail, until the returned function is called. */
  onMail(listener: (mail: Mail) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Resolves with the first stored or future e-mail that `matches` accepts. Rejects when `signal` is aborted. */
  waitFor(matches: (mail: Mail) => boolean, signal: AbortSignal): Promise<Mail> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const mail = this.mails.find(matches);
        if (mail === undefined) return;
        stopListening();
        resolve(mail);
      };
      const stopListening = this.onMail(check);
      signal.addEventListener('abort', () => {
        stopListening();
        reject(
          new Error('the e-mail did not arrive; its address may be suppressed, or earlier e-mails may be waiting'),
        );
      });
      check();
    });
  }

  async close(): Promise<void> {
    this.#http.closeAllConnections();
    await Promise.all([
      new Promise<void>((resolve) => {
        this.#http.close(() => resolve());
      }),
      new Promise<void>((resolve) => {
        this.#smtp.close(() => resolve());
      }),
    ]);
  }

  /** Parses and stores an e-mail. Resolves with the error to reply with, or with null on success. */
  async #receive(stream: SMTPServerDataStream, to: string): Promise<Error | null> {
    try {
      const parsed = await simpleParser(stream, { checksumAlgo: 'sha256' });
      const { from, subject = '', text = '', html, messageId = '', attachments } = parsed;
      this.#store({
        id: messageId,
        from: from?.text ?? '',
        to,
        subject,
        text: text.slice(0, MAX_TEXT_LENGTH),
        html: typeof html === 'string' ? html.slice(0, MAX_TEXT_LENGTH) : '',
        attachments: attachments.map(({ filename = '', size, checksum }) => ({
          name: filename,
          bytes: size,
          sha256: checksum,
        })),
        receivedAt: new Date().toISOString(),
      });
      return null;
    } catch (reason) {
      return asError(reason);
    }
  }

  #store(mail: Mail): void {
    this.folder.add(mail);
    for (const listener of this.#listeners) listener(mail);
  }

  #rejectionFor(address: string): Error | null {
    const rejection = REJECTIONS.find(({ prefix }) => address.startsWith(prefix));
    if (rejection === undefined) return null;
    const count = this.#rejectionCounts.get(address) ?? 0;
    if (this.#rejectionCounts.size < MAX_MAILS) this.#rejectionCounts.set(address, count + 1);
    return count < rejection.times ? smtpError(rejection.code, rejection.text) : null;
  }

  #handleHttp(request: IncomingMessage, response: ServerResponse): void {
    const hostError = this.sites.hostError(request.headers);
    if (hostError !== undefined) return void response.writeHead(403, { 'content-type': 'text/plain' }).end(hostError);
    const { pathname, searchParams } = new URL(request.url ?? '/', 'http://inbox');
    const [status, type, body] =
      pathname === '/mails'
        ? [200, 'application/json', JSON.stringify(this.mails)]
        : pathname === '/'
          ? [200, 'text/html', inboxPage(this.mails, this.folder.count, this.header, searchParams)]
          : [404, 'text/plain', 'not found; try / or /mails\n'];
    response.writeHead(status, {
      'content-type': `${type}; charset=utf-8`,
      'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'",
    });
    response.end(body);
  }
}

function smtpError(responseCode: number, message: string): Error {
  return Object.assign(new Error(message), { responseCode });
}

function portOf(address: AddressInfo | string | null): number {
  return typeof address === 'object' && address !== null ? address.port : 0;
}
