import { type ParsedMail, simpleParser } from 'mailparser';
import { SMTPServer, type SMTPServerOptions, type SMTPServerSession } from 'smtp-server';

/** An SMTP server for tests that stores accepted e-mails and replies with configured errors. */
export class MailServer {
  readonly mails: ParsedMail[] = [];
  /** The error reply by recipient, such as `550 5.1.1 no such mailbox`. */
  readonly rejections = new Map<string, string>();
  /** The reply to every command of a kind, while it is set: `535 5.7.8 bad credentials`. */
  readonly failures = new Map<'CONNECT' | 'AUTH' | 'MAIL FROM' | 'DATA', string>();
  /** The SMTP session of each connection that the server has accepted. */
  readonly sessions: SMTPServerSession[] = [];
  /** The reply to every recipient once a connection has delivered this many e-mails. */
  connectionLimit = { mails: Infinity, reply: '' };
  /** The server delays its reply to DATA until this promise resolves. By then the e-mail is already in `mails`. */
  beforeReply: Promise<unknown> = Promise.resolve();
  readonly #server: SMTPServer;

  private constructor(options: SMTPServerOptions) {
    const delivered = new Map<string, number>();
    this.#server = new SMTPServer({
      authOptional: true,
      disabledCommands: ['STARTTLS'],
      disableReverseLookup: true,
      closeTimeout: 200,
      onConnect: (session, done) => {
        this.sessions.push(session);
        done(errorOf(this.failures.get('CONNECT')));
      },
      onAuth: ({ username }, _session, done) => done(errorOf(this.failures.get('AUTH')), { user: username }),
      onMailFrom: (_address, _session, done) => done(errorOf(this.failures.get('MAIL FROM'))),
      onRcptTo: ({ address }, { id }, done) => {
        const { mails, reply } = this.connectionLimit;
        done(errorOf((delivered.get(id) ?? 0) < mails ? this.rejections.get(address) : reply));
      },
      onData: (stream, { id }, done) => {
        const receive = async (): Promise<void> => {
          const mail = await simpleParser(stream);
          const error = errorOf(this.failures.get('DATA'));
          if (error === null) this.mails.push(mail);
          delivered.set(id, (delivered.get(id) ?? 0) + 1);
          await this.beforeReply;
          done(error);
        };
        void receive();
      },
      ...options,
    });
  }

  static async start(options: SMTPServerOptions = {}): Promise<MailServer> {
    const server = new MailServer(options);
    server.#server.on('error', () => {}); // A client disconnected.
    await new Promise<void>((listening) => server.#server.listen(0, '127.0.0.1', listening));
    return server;
  }

  get url(): string {
    const address = this.#server.server.address();
    return `smtp://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`;
  }

  /** The subjects received for an address, in order. */
  subjects(address: string): string[] {
    const isTo = ({ to }: ParsedMail): boolean => [to ?? []].flat().some(({ text }) => text === address);
    return this.mails.filter(isTo).map(({ subject = '' }) => subject);
  }

  close(): Promise<void> {
    return new Promise((closed) => this.#server.close(() => closed()));
  }
}

function errorOf(reply: string | undefined): Error | null {
  const [code, ...text] = reply?.split(' ') ?? [];
  return code === undefined ? null : Object.assign(new Error(text.join(' ')), { responseCode: Number(code) });
}
