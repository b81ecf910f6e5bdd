import { SMTPServer } from 'smtp-server';

/** An SMTP server that can hold back its final reply, so that a test can act while a job is in flight. */
export class SlowMailServer {
  /** The number of accepted e-mails by recipient. */
  readonly received = new Map<string, number>();
  readonly #server: SMTPServer;
  readonly #held = new Map<string, () => void>();
  #holding = false;
  #dropped = 0;

  private constructor() {
    this.#server = new SMTPServer({
      authOptional: true,
      disabledCommands: ['STARTTLS', 'AUTH'],
      disableReverseLookup: true,
      closeTimeout: 200,
      onClose: ({ id }) => {
        if (this.#held.delete(id)) this.#dropped += 1;
      },
      onData: (stream, session, done) => {
        const accept = (): void => {
          const to = session.envelope.rcptTo[0]?.address ?? '';
          this.received.set(to, (this.received.get(to) ?? 0) + 1);
          done();
        };
        stream.resume();
        stream.once('end', () => (this.#holding ? void this.#held.set(session.id, accept) : accept()));
      },
    });
    this.#server.on('error', () => {}); // A killed client drops its connection.
  }

  static async start(): Promise<SlowMailServer> {
    const server = new SlowMailServer();
    await new Promise<void>((resolve) => server.#server.listen(0, '127.0.0.1', resolve));
    return server;
  }

  get port(): number {
    const address = this.#server.server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  /** The number of e-mails that were received completely and await their reply. */
  get held(): number {
    return this.#held.size;
  }

  hold(): void {
    this.#holding = true;
  }

  /** The number of e-mails whose sender disconnected while it waited for the reply. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Replies to the held e-mails, and stops holding new ones. */
  release(): void {
    this.#holding = false;
    for (const accept of this.#held.values()) accept();
    this.#held.clear();
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
    });
  }
}
