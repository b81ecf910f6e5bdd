import type { Link } from '@trunkline/kernel';
import {
  type AnyApi,
  type Decoded,
  type Encodable,
  correlationIdOf,
  decodeResponse,
  encodeRequest,
} from '@trunkline/kafka-protocol';
import { ConnectionEnded } from './raw-client.js';
import { ReceivedFrames } from './received-frames.js';

interface Waiting {
  readonly correlationId: number;
  readonly read: (frame: Uint8Array) => void;
  readonly reject: (reason: Error) => void;
}

/** A minimal Kafka connection over a link. It checks that responses arrive in request order. */
export class LinkClient {
  readonly #link: Link;
  #waiting: Waiting[] = [];
  readonly #frames = new ReceivedFrames();
  #correlationId = 0;
  #ended: Error | undefined;
  /** Resolves when either side has closed the connection. */
  readonly closed: Promise<void>;

  constructor(
    link: Link,
    readonly clientId: string | null = 'test',
  ) {
    this.#link = link;
    this.closed = new Promise((resolve) => {
      link.open({
        data: (bytes) => this.#receive(bytes),
        drained: () => {},
        closed: () => {
          this.#end(new ConnectionEnded('closed by the broker'));
          resolve();
        },
      });
    });
  }

  get open(): boolean {
    return this.#ended === undefined;
  }

  /** Sends a request and resolves with the response body. Rejects if the connection closes first. */
  send<A extends AnyApi>(api: A, version: number, body: Encodable<A['request']>): Promise<Decoded<A['response']>> {
    const correlationId = this.#correlationId++;
    return new Promise((resolve, reject) => {
      if (this.#ended !== undefined) return reject(this.#ended);
      const read = (frame: Uint8Array): void => resolve(decodeResponse(api, version, frame).body);
      this.#waiting.push({ correlationId, read, reject });
      this.#link.write(encodeRequest(api, version, { correlationId, clientId: this.clientId }, body));
    });
  }

  /** Sends a request that has no response (Produce with acks=0). */
  sendOnly<A extends AnyApi>(api: A, version: number, body: Encodable<A['request']>): void {
    const correlationId = this.#correlationId++;
    this.#link.write(encodeRequest(api, version, { correlationId, clientId: this.clientId }, body));
  }

  /** Sends raw bytes, which need not be complete frames. */
  sendBytes(bytes: Uint8Array): void {
    this.#link.write([bytes]);
  }

  close(): void {
    this.#link.destroy();
  }

  #receive(bytes: Uint8Array): void {
    for (const frame of this.#frames.take(bytes)) this.#onFrame(frame);
  }

  #onFrame(frame: Uint8Array): void {
    const correlationId = correlationIdOf(frame);
    const first = this.#waiting.shift();
    if (first?.correlationId !== correlationId) {
      const expected = first === undefined ? 'none' : `${first.correlationId}`;
      first?.reject(new Error(`received response ${correlationId}, but expected ${expected}`));
      return this.#end(new ConnectionEnded('responses arrived out of order'));
    }
    try {
      first.read(frame);
    } catch (error) {
      first.reject(error instanceof Error ? error : new Error(String(error)));
    }
  }

  #end(reason: Error): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    for (const { reject } of this.#waiting.splice(0)) reject(reason);
  }
}
