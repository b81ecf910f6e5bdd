import {
  type PeerRequest,
  type PeerRequestOptions,
  PeerGone,
  type BrokerComponents,
  PeerSilent,
  type PeerResponse,
} from '@trunkline/broker';
import { concatBytes, type NodeId, nodeId } from '@trunkline/kernel';
import {
  type AnyApi,
  decodeRequestBody,
  decodeRequestHeader,
  decodeResponse,
  encodeRequest,
  encodeResponse,
} from '@trunkline/kafka-protocol';
import type { Lifetime, Simulator } from '../simulator.js';

/** The controller's ID on the simulated network. */
export const CONTROLLER = 0;

/** Handles a request and returns the response body. */
export type RequestHandler = (api: AnyApi, version: number, body: unknown) => unknown;

/** A broker or the controller. Its request handler is undefined while it is down. */
export interface Endpoint {
  readonly id: number;
  readonly lifetime: Lifetime;
  readonly handleRequest: RequestHandler | undefined;
}

const SIZE_BYTES = 4;
/** Message latencies in virtual microseconds. */
const DELAY_US = { least: 50, usual: 1500, slow: 60_000, slowPercent: 2 };
/** Requests to the controller are delayed more often, so that some are stale when they arrive. */
const CONTROL_US = { least: 50, usual: 1500, slow: 400_000, slowPercent: 15 };

/** The first retransmission timeout, which then doubles, and the share of messages on a cut link that are retransmitted. */
const RETRANSMIT = { firstUs: 50_000, percent: 50 };

/**
 * The links between endpoints. Messages are encoded to bytes and delayed. On a link that is cut, a message either fails
 * or is retransmitted with backoff, and may then arrive long after its sender has given up.
 */
export class SimLinks {
  readonly #cut = new Set<string>();
  /** The last request of each connection, by the lifetimes of sender and receiver and by connection name. */
  readonly #connections = new WeakMap<Lifetime, WeakMap<Lifetime, Map<string, Promise<unknown>>>>();

  constructor(
    private readonly sim: Simulator,
    private readonly endpoint: (id: number) => Endpoint,
  ) {}

  /** Drops all further messages from `from` to `to`. */
  cut(from: number, to: number): void {
    this.#cut.add(`${from} ${to}`);
  }

  healAll(): void {
    this.#cut.clear();
  }

  get isFullyConnected(): boolean {
    return this.#cut.size === 0;
  }

  reaches(from: number, to: number): boolean {
    return !this.#cut.has(`${from} ${to}`);
  }

  /** Sends a request and resolves with its response. Requests on one connection are handled in order. */
  async request<A extends AnyApi>(
    from: number,
    to: NodeId,
    api: A,
    request: PeerRequest<A>,
    options: PeerRequestOptions,
  ): Promise<PeerResponse<A>> {
    const sender = this.endpoint(from);
    const connections = this.#connectionsOf(sender.lifetime, this.endpoint(to).lifetime);
    const response = this.#send(sender, to, api, request, connections.get(options.connectionName));
    connections.set(
      options.connectionName,
      response.catch(() => {}),
    );
    const timers: { cancelled: boolean }[] = [];
    const timeout = new Promise<never>((_, reject) => {
      const onAbort = (): void => reject(new PeerGone(nodeId(from), 'is no longer awaited', false));
      options.signal?.addEventListener('abort', onAbort, { once: true });
      const event = this.sim.schedule(options.timeoutMs * 1000, 'deadline', sender.lifetime, () => {
        connections.delete(options.connectionName); // A timeout closes the connection.
        reject(new PeerSilent(to, api.name, options.timeoutMs));
      });
      timers.push(event);
    });
    timeout.catch(() => {});
    try {
      return await Promise.race([response, timeout]);
    } finally {
      for (const timer of timers) timer.cancelled = true;
      response.catch(() => {});
    }
  }

  peersOf(id: number): Pick<BrokerComponents['peers'], 'request' | 'onLost'> {
    return { request: (to, api, request, options) => this.request(id, to, api, request, options), onLost: () => {} };
  }

  #connectionsOf(sender: Lifetime, receiver: Lifetime): Map<string, Promise<unknown>> {
    const ofSender = this.#connections.get(sender) ?? new WeakMap<Lifetime, Map<string, Promise<unknown>>>();
    this.#connections.set(sender, ofSender);
    const connections = ofSender.get(receiver) ?? new Map<string, Promise<unknown>>();
    ofSender.set(receiver, connections);
    return connections;
  }

  async #send<A extends AnyApi>(
    sender: Endpoint,
    to: NodeId,
    api: A,
    request: PeerRequest<A>,
    previous: Promise<unknown> | undefined,
  ): Promise<PeerResponse<A>> {
    const version = api.versions[1];
    const header = { correlationId: 1, clientId: null };
    const frame = concatBytes(encodeRequest(api, version, header, request)).subarray(SIZE_BYTES);
    await this.#transmit(sender, sender.id, to, api.name);
    await previous;
    const target = this.endpoint(to);
    if (target.handleRequest === undefined) throw new PeerGone(to, 'is down', true);
    const { body } = decodeRequestHeader(frame);
    const targetDown = target.lifetime.ended.then(() => Promise.reject(new PeerGone(to, 'went down', true)));
    targetDown.catch(() => {});
    const response = await Promise.race([
      target.handleRequest(api, version, decodeRequestBody(api, version, body)),
      targetDown,
    ]);
    const bytes = concatBytes(encodeResponse(api, version, 1, response as never)).subarray(SIZE_BYTES);
    await this.#transmit(sender, to, sender.id, `${api.name} response`);
    return decodeResponse(api, version, bytes).body as PeerResponse<A>;
  }

  async #transmit(sender: Endpoint, from: number, to: number, what: string): Promise<void> {
    const { random } = this.sim;
    const { least, usual, slow, slowPercent } = to === CONTROLLER ? CONTROL_US : DELAY_US;
    const delayUs = least + random.below(random.chance(slowPercent) ? slow : usual);
    await this.sim.pause(delayUs, `${what} ${from}>${to}`, sender.lifetime);
    if (this.reaches(from, to)) return;
    const { lifetime } = this.endpoint(to);
    if (random.chance(RETRANSMIT.percent)) {
      for (let backoffUs = RETRANSMIT.firstUs; !this.reaches(from, to); backoffUs *= 2) {
        await this.sim.pause(backoffUs, `retransmitted ${what} ${from}>${to}`, sender.lifetime);
      }
    }
    if (!this.reaches(from, to) || !lifetime.alive) throw new PeerGone(nodeId(to), 'is unreachable', false);
  }
}
