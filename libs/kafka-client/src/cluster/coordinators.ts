import type { Timer } from '@trunkline/kernel';
import { FindCoordinator, isRetriable } from '@trunkline/kafka-protocol';
import type { ClientSettings } from '../config.js';
import { jitteredRetryMs } from '../backoff.js';
import type { Nodes } from '../connection/nodes.js';
import { KafkaError } from '../error.js';
import type { RequestOptions, Cluster, CoordinatorType } from './cluster.js';

const KEY_TYPES = { group: 0, transaction: 1, share: 2 } as const;
/** The minimum FindCoordinator versions for batched lookups and for each coordinator type. */
const BATCH_VERSION = 4;
const VERSION_MIN = { group: 0, transaction: 1, share: 6 } as const;
const KNOWN_MAX = 10_000;
const KEYS_PER_REQUEST_MAX = 1_000;

interface Found {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** An entry outlives its invalidation, so that the next lookup can show that the coordinator has changed. */
interface Known {
  readonly type: CoordinatorType;
  readonly key: string;
  readonly nodeId: number;
  isValid: boolean;
}

interface Lookup {
  readonly type: CoordinatorType;
  readonly key: string;
  readonly deadlineMs: number;
  attempts: number;
  readonly settle: (error: KafkaError | undefined, nodeId: number) => void;
}

/**
 * Caches the coordinator of each group, transactional ID and share partition until it is invalidated. Lookups made in
 * the same tick share a request.
 */
export class Coordinators {
  /** How often an entry was invalidated or replaced. */
  changes = 0;
  readonly #known = new Map<string, Known>();
  readonly #inFlight = new Map<string, Promise<number>>();
  #queued: Lookup[] = [];
  readonly #retrying = new Map<Lookup, Timer>();

  constructor(
    private readonly cluster: Cluster,
    private readonly config: ClientSettings,
    private readonly nodes: Nodes,
    private readonly onDeposed: (nodeId: number) => void,
  ) {}

  /** A shared lookup takes at most `requestTimeoutMs`. Each caller can stop waiting sooner. */
  find(type: CoordinatorType, key: string, options: RequestOptions): Promise<number> {
    const known = this.#known.get(`${type}/${key}`);
    if (known?.isValid === true) return Promise.resolve(known.nodeId);
    return this.#withDeadline(this.#sharedLookup(type, key), options, `coordinator of ${type} ${key}`);
  }

  /** Looks up again what a broker coordinates. Meanwhile, requests still go to it. */
  verify(nodeId: number): void {
    const own = [...this.#known.values()].filter((known) => known.nodeId === nodeId);
    for (const { type, key } of own.slice(-KEYS_PER_REQUEST_MAX)) void this.#sharedLookup(type, key);
  }

  #sharedLookup(type: CoordinatorType, key: string): Promise<number> {
    const id = `${type}/${key}`;
    let lookup = this.#inFlight.get(id);
    if (lookup === undefined) {
      lookup = this.#lookUp(type, key).finally(() => this.#inFlight.delete(id));
      this.#inFlight.set(id, lookup);
      lookup.catch(() => {}); // Every caller may have stopped waiting by then.
    }
    return lookup;
  }

  forget(type: CoordinatorType, key: string): void {
    const known = this.#known.get(`${type}/${key}`);
    if (known !== undefined) this.#invalidate(known);
  }

  /** Invalidates everything that an unreachable broker coordinated. */
  forgetNode(nodeId: number): void {
    for (const known of this.#known.values()) if (known.nodeId === nodeId) this.#invalidate(known);
  }

  close(reason: KafkaError): void {
    for (const [lookup, timer] of this.#retrying) {
      timer.cancel();
      lookup.settle(reason, -1);
    }
    this.#retrying.clear();
  }

  #invalidate(known: Known): void {
    if (known.isValid) this.changes += 1;
    known.isValid = false;
  }

  #withDeadline(lookup: Promise<number>, options: RequestOptions, about: string): Promise<number> {
    const { timeoutMs, signal } = options;
    if ((timeoutMs === undefined || timeoutMs >= this.config.requestTimeoutMs) && signal === undefined) return lookup;
    return new Promise((resolve, reject) => {
      const fail = (error: KafkaError): void => {
        timer.cancel();
        signal?.removeEventListener('abort', aborted);
        reject(error);
      };
      const aborted = (): void =>
        fail(new KafkaError('ABORTED', "the caller's signal was aborted", { cause: signal?.reason }));
      const limitMs = timeoutMs ?? this.config.requestTimeoutMs;
      const timer = this.cluster.after(limitMs, () =>
        fail(new KafkaError('TIMED_OUT', `not found within ${Math.round(limitMs)} ms`, { about })),
      );
      if (signal?.aborted === true) return aborted();
      signal?.addEventListener('abort', aborted, { once: true });
      lookup.then(
        (nodeId) => {
          timer.cancel();
          signal?.removeEventListener('abort', aborted);
          resolve(nodeId);
        },
        (reason: unknown) => fail(KafkaError.from(reason, 'DISCONNECTED', about)),
      );
    });
  }

  #lookUp(type: CoordinatorType, key: string): Promise<number> {
    return new Promise((resolve, reject) => {
      const deadlineMs = this.#nowMs() + this.config.requestTimeoutMs;
      const settle = (error: KafkaError | undefined, nodeId: number): void => {
        if (error === undefined) resolve(nodeId);
        else reject(error);
      };
      this.#enqueue({ type, key, deadlineMs, attempts: 0, settle });
    });
  }

  #enqueue(lookup: Lookup): void {
    this.#queued.push(lookup);
    if (this.#queued.length > 1) return;
    queueMicrotask(() => {
      const queued = this.#queued;
      this.#queued = [];
      for (const type of Object.keys(KEY_TYPES)) {
        const lookups = queued.filter((one) => one.type === type);
        for (let at = 0; at < lookups.length; at += KEYS_PER_REQUEST_MAX)
          void this.#send(lookups.slice(at, at + KEYS_PER_REQUEST_MAX));
      }
    });
  }

  /** Never rejects. */
  async #send(lookups: readonly Lookup[]): Promise<void> {
    const [first] = lookups;
    if (first === undefined) return;
    const { type, key, deadlineMs } = first;
    const keyType = KEY_TYPES[type];
    const coordinatorKeys = lookups.map((lookup) => lookup.key);
    // The previous coordinator may be cut off from the others, and keep naming itself.
    const avoid = this.cluster.image.brokers.size > 1 ? this.#known.get(`${type}/${key}`)?.nodeId : undefined;
    try {
      const { version, body } = await this.cluster.requestWithRetries(
        { kind: 'anyone' },
        FindCoordinator,
        (negotiated) => (negotiated >= BATCH_VERSION ? { keyType, coordinatorKeys } : { key, keyType }),
        {
          timeoutMs: Math.max(1, deadlineMs - this.#nowMs()),
          versionMin: VERSION_MIN[type],
          ...(avoid !== undefined && { avoid }),
        },
      );
      if (version < BATCH_VERSION) {
        this.#onResult(first, body);
        for (const other of lookups.slice(1)) void this.#send([other]);
        return;
      }
      const found = new Map(body.coordinators.map((one) => [one.key, one]));
      for (const lookup of lookups) this.#onResult(lookup, found.get(lookup.key));
    } catch (reason) {
      const error = KafkaError.from(reason, 'DISCONNECTED', `coordinator of ${type} ${key}`);
      for (const lookup of lookups) lookup.settle(error, -1);
    }
  }

  #onResult(lookup: Lookup, found: Found | undefined): void {
    const about = `coordinator of ${lookup.type} ${lookup.key}`;
    if (found === undefined)
      return lookup.settle(
        new KafkaError('PROTOCOL_VIOLATION', 'the FindCoordinator response does not include this key', { about }),
        -1,
      );
    if (found.errorCode === 0) return lookup.settle(undefined, this.#learn(lookup, found));
    const delayMs = jitteredRetryMs(this.config, ++lookup.attempts, this.cluster.ports.random);
    if (!isRetriable(found.errorCode) || this.#nowMs() + delayMs >= lookup.deadlineMs)
      return lookup.settle(KafkaError.ofCode(found.errorCode, about, found.errorMessage), -1);
    const timer = this.cluster.after(delayMs, () => {
      this.#retrying.delete(lookup);
      this.#enqueue(lookup);
    });
    this.#retrying.set(lookup, timer);
  }

  #learn({ type, key }: Lookup, { nodeId, host, port }: Found): number {
    if (!this.cluster.image.brokers.has(nodeId)) this.nodes.learn(nodeId, { host, port });
    const previous = this.#known.get(`${type}/${key}`)?.nodeId ?? nodeId;
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.set(`${type}/${key}`, { type, key, nodeId, isValid: true });
    if (previous === nodeId) return nodeId;
    this.changes += 1;
    this.onDeposed(previous);
    return nodeId;
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }
}
