import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import { ConnectionEnded, RawClient } from '@trunkline/test-support';
import { normalised } from './normalise.js';

/** The outcome of one step: the broker's normalised response, or the fact that it closed the connection. */
export interface Step {
  readonly label: string;
  readonly outcome: unknown;
}

/** How one response is compared. */
export interface StepOptions {
  /** Fields, at any depth, that are not compared in this response, in addition to those that are never compared. */
  readonly differs?: readonly string[];
  /** Lists, at any depth, whose order is not significant. */
  readonly unordered?: readonly string[];
}

/**
 * The exchange between one scenario and one broker. It records every response for comparison with the other broker's.
 */
export class Conversation {
  readonly #steps: Step[] = [];
  readonly #clients: RawClient[] = [];

  constructor(
    readonly port: number,
    /** Unique to each run, so that names derived from it are new to the broker. */
    readonly run: string,
  ) {}

  get steps(): readonly Step[] {
    return this.#steps;
  }

  /** Returns a name that no earlier run used. It is the same on both brokers. */
  name(base: string): string {
    return `${base}-${this.run}`;
  }

  /** Opens a new connection that is closed with the conversation. */
  async connect(clientId: string | null = 'differential'): Promise<RawClient> {
    const client = await RawClient.connect(this.port, '127.0.0.1', clientId);
    this.#clients.push(client);
    return client;
  }

  /** Sends a request and records the response. Returns the raw response, or undefined if the connection was closed. */
  async send<A extends AnyApi>(
    client: RawClient,
    label: string,
    api: A,
    version: number,
    body: Encodable<A['request']>,
    options: StepOptions = {},
  ): Promise<Decoded<A['response']> | undefined> {
    const step = this.#step(`${label} (${api.name} v${version})`); // Steps are in request order, whichever response arrives first.
    const response = await this.#orClosed(client.send(api, version, body));
    step.outcome = normalised(response ?? 'the connection was closed', options);
    return response;
  }

  /** Sends raw bytes, waits for the broker to close the connection, and records that. */
  async expectClose(client: RawClient, label: string, bytes: Uint8Array): Promise<void> {
    client.sendBytes(bytes);
    await client.closed;
    this.record(label, 'the connection was closed');
  }

  /** Records any other observation that must be the same on both brokers. */
  record(label: string, outcome: unknown, options: StepOptions = {}): void {
    this.#step(label).outcome = normalised(outcome, options);
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  #step(label: string): { outcome: unknown } {
    const step = { label, outcome: undefined as unknown };
    this.#steps.push(step);
    return step;
  }

  async #orClosed<T>(response: Promise<T>): Promise<T | undefined> {
    try {
      return await response;
    } catch (reason) {
      if (reason instanceof ConnectionEnded) return undefined;
      throw reason;
    }
  }
}
