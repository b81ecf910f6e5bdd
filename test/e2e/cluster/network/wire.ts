import { setTimeout as sleep } from 'node:timers/promises';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import { RawClient } from './support.js';

export interface Address {
  readonly host: string;
  readonly port: number;
}

const TIMEOUT_MS = 2_000;
const CONNECT_TIMEOUT_MS = 500;

/** A connection to one broker that is replaced after any failure, so that it never waits for TCP's backoff. */
export class Wire {
  #client: RawClient | undefined;

  constructor(private readonly address: Address) {}

  async request<A extends AnyApi>(
    api: A,
    version: number,
    body: Encodable<A['request']>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Decoded<A['response']>> {
    const client = this.#client?.open === true ? this.#client : await this.#connect();
    const timer = setTimeout(() => client.close(), timeoutMs);
    return client.send(api, version, body).finally(() => clearTimeout(timer));
  }

  close(): void {
    this.#client?.close();
  }

  async #connect(): Promise<RawClient> {
    const connecting = RawClient.connect(this.address.port, this.address.host);
    this.#client = await Promise.race([connecting, sleep(CONNECT_TIMEOUT_MS, undefined)]);
    if (this.#client !== undefined) return this.#client;
    connecting.then((late) => late.close()).catch(() => {});
    throw new Error(`${this.address.host} did not accept a connection within ${CONNECT_TIMEOUT_MS} ms`);
  }
}

/** Sends one request on a connection of its own. */
export function requestFrom<A extends AnyApi>(
  address: Address,
  api: A,
  version: number,
  body: Encodable<A['request']>,
): Promise<Decoded<A['response']>> {
  const wire = new Wire(address);
  return wire.request(api, version, body).finally(() => wire.close());
}
