import { ApiError, type Link, type LinkEvents, asError } from '@trunkline/kernel';
import { FrameAssembler, decodeResponse, encodeRequest } from '@trunkline/kafka-protocol';
import type { SendLogin } from './peer-network.js';

const HANDSHAKE_RESPONSE_BYTES_MAX = 64 * 1024;

/** An ApiError, because any other error of a login is reported in health as rejected credentials. */
const closedError = (cause?: Error): ApiError =>
  new ApiError('NETWORK_EXCEPTION', 'the connection closed or timed out', { cause });

/** A connection to another broker. It carries this node's handshake, one request at a time, and then a client's bytes. */
export class RelayLink {
  readonly #assembler = new FrameAssembler((size) => {
    if (size < 0 || size > HANDSHAKE_RESPONSE_BYTES_MAX) throw new Error(`it sent a frame of ${size} bytes`);
  });
  #pending: { resolve(frame: Uint8Array): void; reject(reason: Error): void } | undefined;
  #owner: LinkEvents | undefined;
  #isClosed = false;

  constructor(
    private readonly link: Link,
    private readonly clientId: string,
    onClosed: () => void,
  ) {
    link.open({
      data: (bytes) => (this.#owner === undefined ? this.#onHandshakeData(bytes) : this.#owner.data(bytes)),
      drained: () => this.#owner?.drained(),
      closed: (reason) => {
        this.#isClosed = true;
        onClosed();
        this.#pending?.reject(closedError(reason));
        this.#owner?.closed(reason);
      },
    });
  }

  /** Sends a handshake request in its highest version, which every broker that accepts relays supports. */
  readonly request: SendLogin = async (api, body) => {
    if (this.#isClosed) throw closedError();
    const [, version] = api.versions;
    this.link.write(encodeRequest(api, version, { correlationId: 0, clientId: this.clientId }, body as never));
    const frame = await new Promise<Uint8Array>((resolve, reject) => (this.#pending = { resolve, reject }));
    return decodeResponse(api, version, frame).body as never;
  };

  readonly close = (): void => this.link.destroy();

  /** Ends the handshake and passes the link's events to a new owner. Returns undefined if the link has closed. */
  handOver(owner: LinkEvents): Link | undefined {
    if (this.#isClosed) return undefined;
    this.#owner = owner;
    return this.link;
  }

  #onHandshakeData(bytes: Uint8Array): void {
    try {
      if (this.#pending === undefined) throw new Error('it sent an unexpected response');
      this.#assembler.push(bytes);
      const frame = this.#assembler.next();
      if (frame === undefined) return;
      this.#pending.resolve(frame);
      this.#pending = undefined;
    } catch (reason) {
      this.#pending?.reject(asError(reason));
      this.close();
    }
  }
}
