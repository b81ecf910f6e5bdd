import { once } from 'node:events';
import { type Socket, connect, createServer } from 'node:net';
import type { Framing } from './framing.js';

/** The network between one bus and its server. It reports each request, and can fail directly after any of them. */
export class RequestProxy {
  /** Called when a request has been passed to the server, before its response. Of a pipeline, only the first counts. */
  onRequest: (name: string) => void = () => {};
  readonly #clients = new Set<Socket>();
  readonly #listener = createServer({ noDelay: true }, (client) => this.#accept(client));
  #isSilent = false;

  constructor(
    private readonly framing: Framing,
    readonly ports: { readonly server: number; readonly proxy: number },
  ) {}

  get connections(): number {
    return this.#clients.size;
  }

  async listen(): Promise<void> {
    await once(this.#listener.listen(this.ports.proxy, '127.0.0.1'), 'listening');
  }

  /** Closes all connections, and refuses new ones until `listen`. */
  cut(): void {
    this.#listener.close();
    for (const client of this.#clients) client.destroy();
  }

  /** Drops all bytes from now on, on new connections too. */
  silence(): void {
    this.#isSilent = true;
  }

  #accept(client: Socket): void {
    const server = connect({ port: this.ports.server, host: '127.0.0.1', noDelay: true });
    this.#clients.add(client);
    client.on('close', () => this.#clients.delete(client));
    this.#forward(client, server, (bytes, isFirst) => {
      const request = this.framing.request(bytes);
      if (request === undefined) return 0;
      server.write(bytes.subarray(0, request.size));
      if (isFirst) this.onRequest(request.name);
      return request.size;
    });
    this.#forward(server, client, (bytes) => {
      const response = this.framing.response(bytes, this.ports);
      if (response !== undefined) client.write(response);
      return response?.length ?? 0;
    });
  }

  /** `pass` returns the number of bytes that it has consumed. */
  #forward(from: Socket, to: Socket, pass: (bytes: Buffer, isFirst: boolean) => number): void {
    let pending = Buffer.alloc(0);
    from.on('error', () => {}).on('close', () => to.end());
    from.on('data', (bytes: Buffer) => {
      pending = Buffer.concat([pending, bytes]);
      for (let isFirst = true; pending.length > 0 && !from.destroyed && !this.#isSilent; isFirst = false) {
        const size = pass(pending, isFirst);
        if (size === 0) return;
        pending = pending.subarray(size);
      }
    });
  }
}
