import { SMTPServer } from 'smtp-server';

/** An SMTP server that can stop and restart on the same port, and reject selected recipients. */
export class RestartableMailServer {
  /** The subjects of the accepted e-mails by recipient, in order. */
  readonly accepted = new Map<string, string[]>();
  count = 0;
  /** While true, the recipients that `shouldReject` selects are rejected. */
  isBroken = false;
  #server: SMTPServer | undefined;
  #port = 0;
  #isClosing = false;
  #inFlight = 0;
  #idle = (): void => {};

  /** `shouldReject` selects the recipients that a broken server rejects. */
  constructor(readonly shouldReject: (address: string) => boolean) {}

  get port(): number {
    return this.#port;
  }

  async open(): Promise<void> {
    this.#isClosing = false;
    const server = new SMTPServer({
      authOptional: true,
      disabledCommands: ['STARTTLS', 'AUTH'],
      disableReverseLookup: true,
      closeTimeout: 200,
      onMailFrom: (_address, _session, done) => {
        if (this.#isClosing) return done(smtpError(421, 'closing'));
        this.#inFlight += 1;
        return done();
      },
      onRcptTo: ({ address }, _session, done) => {
        if (!this.isBroken || !this.shouldReject(address)) return done();
        this.#finishOne();
        return done(smtpError(554, '5.7.1 misconfigured: relaying denied'));
      },
      onData: (stream, { envelope }, done) => {
        let text = '';
        stream.on('data', (part: Buffer) => (text += part.toString('latin1')));
        stream.once('end', () => {
          this.#record(envelope.rcptTo[0]?.address ?? '', /^Subject: (.*?)\r?$/m.exec(text)?.[1] ?? '');
          done();
          setImmediate(() => this.#finishOne()); // The reply has been written by then.
        });
      },
    });
    server.on('error', () => {}); // A client disconnected.
    this.#server = server;
    await new Promise<void>((listening) => server.listen(this.#port, '127.0.0.1', listening));
    const address = server.server.address();
    if (typeof address === 'object' && address !== null) this.#port = address.port;
  }

  /** Finishes the e-mails in flight, as real mail servers do, and then stops listening. */
  async close(): Promise<void> {
    this.#isClosing = true;
    if (this.#inFlight > 0) await new Promise<void>((idle) => (this.#idle = idle));
    await new Promise<void>((closed) => (this.#server === undefined ? closed() : this.#server.close(() => closed())));
    this.#server = undefined;
  }

  #record(address: string, subject: string): void {
    const before = this.accepted.get(address);
    if (before === undefined) this.accepted.set(address, [subject]);
    else before.push(subject);
    this.count += 1;
  }

  #finishOne(): void {
    this.#inFlight -= 1;
    if (this.#inFlight === 0) this.#idle();
  }
}

function smtpError(responseCode: number, text: string): Error {
  return Object.assign(new Error(text), { responseCode });
}
