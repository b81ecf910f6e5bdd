import { type ParsedMail, simpleParser } from 'mailparser';
import { SMTPServer } from 'smtp-server';

/** A real SMTP server that keeps what it takes and refuses whom it is told to. */
export class MailServer {
  readonly mails: ParsedMail[] = [];
  /** What it answers to recipients: `550 5.1.1 no such mailbox`. */
  readonly refusals = new Map<string, string>();
  /** The reply to every command of a kind, while it is set: `535 5.7.8 bad credentials`. */
  readonly failures = new Map<'CONNECT' | 'AUTH' | 'MAIL FROM' | 'DATA', string>();
  readonly #server = new SMTPServer({
    authOptional: true,
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    closeTimeout: 200,
    onConnect: (_session, done) => done(errorOf(this.failures.get('CONNECT'))),
    onAuth: ({ username }, _session, done) => done(errorOf(this.failures.get('AUTH')), { user: username }),
    onMailFrom: (_address, _session, done) => done(errorOf(this.failures.get('MAIL FROM'))),
    onRcptTo: ({ address }, _session, done) => done(errorOf(this.refusals.get(address))),
    onData: (stream, _session, done) => {
      const take = async (): Promise<void> => {
        const mail = await simpleParser(stream);
        const error = errorOf(this.failures.get('DATA'));
        if (error === null) this.mails.push(mail);
        done(error);
      };
      void take();
    },
  });

  static async start(): Promise<MailServer> {
    const made = new MailServer();
    made.#server.on('error', () => {}); // A client that hangs up.
    await new Promise<void>((listening) => made.#server.listen(0, '127.0.0.1', listening));
    return made;
  }

  get url(): string {
    const address = this.#server.server.address();
    return `smtp://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`;
  }

  /** Subjects of what came to an address, in their order. */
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
