import { type Server, type Socket, connect, createServer } from 'node:net';

/**
 * How a proxy treats the bytes of one direction.
 *
 * - `pass`: forwards them, after `delayMs` if that is set
 * - `hold`: buffers them up to a limit and then stops reading, so the peer sees an open but silent connection
 */
export interface DirectionRule {
  readonly kind: 'pass' | 'hold';
  readonly delayMs?: number;
}

/** The origin of a connection: a node, identified by the client id of its first request, or any other client. */
export type Source = number | 'client';

/** The rule for a source's connections: `to` applies to bytes sent to the proxied node, `back` to its responses. */
export interface Rule {
  readonly to: DirectionRule;
  readonly back: DirectionRule;
}

const PASS: Rule = { to: { kind: 'pass' }, back: { kind: 'pass' } };
const NODE_ID = /\bnode-(\d+)\b/;
/** Size, API key, version, correlation id and the length of the client id. */
const HEADER_BYTES = 14;
const MAX_CLIENT_ID_BYTES = 256;
const MAX_HELD_BYTES = 4 * 1024 * 1024;

/**
 * A TCP proxy in front of one node. It identifies the source of each connection and applies rules that can change at
 * any time, so that a link can be slow, half-open or cut.
 */
export class Proxy {
  readonly #rules = new Map<Source, Rule>();
  readonly #connections = new Set<ProxiedConnection>();
  #server: Server | undefined;

  constructor(
    readonly port: number,
    readonly targetPort: number,
  ) {}

  async start(): Promise<void> {
    const server = createServer((socket) => this.#accept(socket));
    this.#server = server;
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(this.port, '127.0.0.1', resolve);
    });
  }

  /** Sets the rule for a source's open and future connections. */
  set(source: Source, rule: Rule): void {
    this.#rules.set(source, rule);
    for (const connection of this.#connections) connection.apply(this.#ruleOf(connection.source));
  }

  /** Removes all rules. */
  heal(): void {
    this.#rules.clear();
    for (const connection of this.#connections) connection.apply(PASS);
  }

  /** Closes a source's open connections, even in the middle of a frame. */
  cut(source: Source): void {
    for (const connection of this.#connections) if (connection.source === source) connection.destroy();
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.destroy();
    await new Promise<void>((resolve) =>
      this.#server === undefined ? resolve() : this.#server.close(() => resolve()),
    );
  }

  #accept(incoming: Socket): void {
    const connection = new ProxiedConnection(incoming, this.targetPort);
    this.#connections.add(connection);
    connection.onSource = (source) => connection.apply(this.#ruleOf(source));
    connection.onEnd = () => this.#connections.delete(connection);
  }

  #ruleOf(source: Source | undefined): Rule {
    return (source === undefined ? undefined : this.#rules.get(source)) ?? PASS;
  }
}

/** One connection through the proxy. */
class ProxiedConnection {
  source: Source | undefined;
  onSource: (source: Source) => void = () => {};
  onEnd: () => void = () => {};
  readonly #target: Socket;
  readonly #to: Pipe;
  readonly #back: Pipe;
  #head = Buffer.alloc(0);

  constructor(
    private readonly incoming: Socket,
    targetPort: number,
  ) {
    this.#target = connect(targetPort, '127.0.0.1');
    this.#to = new Pipe(incoming, this.#target);
    this.#back = new Pipe(this.#target, incoming);
    for (const socket of [incoming, this.#target]) {
      socket.setNoDelay(true).on('error', () => {});
      socket.once('close', () => this.destroy());
    }
    incoming.on('data', (bytes) => {
      if (this.source === undefined) this.#identifySource(bytes);
      this.#to.take(bytes);
    });
    this.#target.on('data', (bytes) => this.#back.take(bytes));
  }

  apply({ to, back }: Rule): void {
    this.#to.apply(to);
    this.#back.apply(back);
  }

  destroy(): void {
    this.incoming.destroy();
    this.#target.destroy();
    this.onEnd();
  }

  /** Identifies the source by the client id in the header of the first request. */
  #identifySource(bytes: Buffer): void {
    this.#head = Buffer.concat([this.#head, bytes]);
    if (this.#head.byteLength < HEADER_BYTES) return;
    const length = Math.min(Math.max(0, this.#head.readInt16BE(HEADER_BYTES - 2)), MAX_CLIENT_ID_BYTES);
    if (this.#head.byteLength < HEADER_BYTES + length) return;
    const clientId = this.#head.toString('latin1', HEADER_BYTES, HEADER_BYTES + length);
    const node = NODE_ID.exec(clientId)?.[1];
    this.#head = Buffer.alloc(0);
    this.source = node === undefined ? 'client' : Number(node);
    this.onSource(this.source);
  }
}

/** One direction of a connection. Bytes stay in order when the rule changes. */
class Pipe {
  #rule: DirectionRule = PASS.to;
  #waiting: { readonly bytes: Buffer; readonly dueMs: number }[] = [];
  #waitingBytes = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly from: Socket,
    private readonly into: Socket,
  ) {
    into.on('drain', () => this.from.resume());
    into.once('close', () => clearTimeout(this.#timer));
  }

  take(bytes: Buffer): void {
    const { kind, delayMs = 0 } = this.#rule;
    if (kind === 'pass' && delayMs === 0 && this.#waiting.length === 0) {
      this.#write(bytes);
      return;
    }
    this.#waiting.push({ bytes, dueMs: performance.now() + delayMs });
    this.#waitingBytes += bytes.byteLength;
    if (this.#waitingBytes > MAX_HELD_BYTES) this.from.pause();
    this.#flush();
  }

  apply(rule: DirectionRule): void {
    this.#rule = rule;
    this.#flush();
  }

  #flush(): void {
    clearTimeout(this.#timer);
    if (this.#rule.kind === 'hold' || this.into.destroyed) return;
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      const remainingMs = next.dueMs - performance.now();
      if (remainingMs > 0) {
        this.#timer = setTimeout(() => this.#flush(), remainingMs);
        return;
      }
      this.#waiting.shift();
      this.#waitingBytes -= next.bytes.byteLength;
      this.#write(next.bytes);
    }
    this.from.resume();
  }

  #write(bytes: Buffer): void {
    if (!this.into.write(bytes)) this.from.pause();
  }
}
