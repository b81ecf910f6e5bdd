import type { Bus } from '@trunkline/bus';
import type { RedisEngine } from '@trunkline/engine-redis';
import { type Admin, KafkaClient, KafkaError, type SaslOptions } from '@trunkline/client';
import { silentLogger } from '@trunkline/kernel';
import {
  NodeNetwork,
  TlsNetwork,
  type TlsOptions,
  compression,
  crc32c,
  nodeClock,
  nodeRandom,
  nodeScramHashes,
} from '@trunkline/platform';
import { readCertificates } from './certificates.js';
import { confirm } from './confirm.js';
import { contextFile, readContexts } from './context-file.js';
import type { Ending } from './ending.js';
import { Fault } from './fault.js';
import type { Host } from './host.js';
import { Printer } from './printer.js';
import { isRedis } from '../redis/target.js';
import { type Target, chooseTarget } from './target.js';

/** Options that every command takes. */
export interface CommonOptions {
  readonly brokers?: string;
  readonly context?: string;
  readonly output: 'table' | 'json';
  /** Milliseconds. */
  readonly timeout: number;
  readonly yes?: boolean;
}

const CONNECT_MS_MAX = 5_000;
/** Refused so often at each address: nobody is there. */
const TRIES = 3;
const CLIENT_ID = 'trunkline-cli';

/** What a command works with. Whatever it opens is closed when the process ends. */
export class Session {
  readonly print: Printer;
  readonly timeoutMs: number;
  #client: Promise<KafkaClient> | undefined;
  #bus: Promise<Bus> | undefined;
  #redis: RedisEngine | undefined;

  constructor(
    readonly options: CommonOptions,
    readonly ending: Ending,
    readonly host: Host,
  ) {
    const { stdout, stderr, env: environment } = host;
    this.print = new Printer({ stdout, stderr, environment, isJson: options.output === 'json' });
    this.timeoutMs = options.timeout;
  }

  get signal(): AbortSignal {
    return this.ending.signal;
  }

  /** Reads the contexts only when they can matter. */
  async target(): Promise<Target> {
    const { brokers, context } = this.options;
    const isGiven = brokers !== undefined || (context === undefined && this.host.env['TRUNKLINE_BROKERS']);
    const contexts = isGiven ? { contexts: {} } : await readContexts(contextFile(this.host.env));
    return chooseTarget({ brokers, context }, this.host.env, contexts);
  }

  /** The engine of {@link bus} where the target is Redis; undefined where it is a cluster of Kafka's protocol. */
  async redis(): Promise<RedisEngine | undefined> {
    if (!isRedis(await this.target())) return undefined;
    await this.bus();
    return this.#redis;
  }

  /** Rejects with a Fault when no broker answers, and when the target is Redis. */
  client(): Promise<KafkaClient> {
    this.#client ??= this.#connect();
    return this.#client;
  }

  async admin(): Promise<Admin> {
    const client = await this.client();
    return client.admin({ timeoutMs: this.timeoutMs });
  }

  /** A bus of its own for this process, started. */
  bus(): Promise<Bus> {
    this.#bus ??= this.#startBus();
    return this.#bus;
  }

  /** Asks on a terminal; elsewhere only `--yes` will do. Throws Fault when it is not to be. */
  async confirm(what: string): Promise<void> {
    if (this.options.yes !== true) await confirm(what, this.host, this.signal);
  }

  async #connect(): Promise<KafkaClient> {
    const target = await this.target();
    const { brokers, chosenBy } = target;
    if (isRedis(target)) {
      const what = `this needs a cluster of Kafka's protocol, and ${chosenBy} names Redis`;
      throw new Fault(`${what}; there are queues, schedules, dead, request, produce, consume and tail for it`);
    }
    const { tls, sasl } = await credentialsOf(target);
    const givingUp = new AbortController();
    let failures = 0;
    let why: KafkaError | undefined;
    const client = new KafkaClient(
      {
        bootstrap: brokers,
        clientId: CLIENT_ID,
        requestTimeoutMs: Math.min(this.timeoutMs, 30_000),
        ...(sasl !== undefined && { sasl }),
        observer: {
          connectFailed: (_node, _lane, reason) => {
            why = reason;
            failures += 1;
            if (failures >= TRIES * brokers.length) givingUp.abort();
          },
        },
      },
      {
        network: tls === undefined ? new NodeNetwork() : new TlsNetwork(tls),
        clock: nodeClock,
        random: nodeRandom,
        crc32c,
        compression,
        hashes: nodeScramHashes,
        logger: silentLogger,
      },
    );
    this.ending.before(() => client.close({ timeoutMs: 1_000 }));
    const timeoutMs = Math.min(this.timeoutMs, CONNECT_MS_MAX);
    try {
      await client.cluster.features(undefined, { timeoutMs, signal: AbortSignal.any([givingUp.signal, this.signal]) });
    } catch (reason) {
      const { detail } = why ?? KafkaError.from(reason, 'UNREACHABLE');
      throw new Fault(
        `no broker answers at ${brokers.join(', ')} (from ${chosenBy}): ${detail}; start one with "trunkline dev", or name others with --brokers`,
        { cause: reason },
      );
    }
    return client;
  }

  async #startBus(): Promise<Bus> {
    const target = await this.target();
    if (isRedis(target)) return await this.#startRedisBus(target);
    await this.client(); // Says best what is wrong when no broker answers.
    const [{ Bus }, { kafka }] = await Promise.all([import('@trunkline/bus'), import('@trunkline/engine-kafka')]);
    const { tls, sasl } = await credentialsOf(target);
    const engine = kafka({
      brokers: target.brokers,
      clientId: CLIENT_ID,
      ...(tls !== undefined && { tls }),
      ...(sasl !== undefined && { sasl }),
    });
    const bus = new Bus({ service: CLIENT_ID, engine, clock: nodeClock, random: nodeRandom });
    this.ending.before(() => bus.drain(1_000));
    await bus.start();
    return bus;
  }

  async #startRedisBus(target: Target): Promise<Bus> {
    const [{ redisBus }, ca] = await Promise.all([import('../redis/bus.js'), authoritiesOf(target)]);
    const { bus, engine } = redisBus(CLIENT_ID, target, ca, Math.min(this.timeoutMs, CONNECT_MS_MAX));
    this.#redis = engine;
    this.ending.before(() => bus.drain(1_000));
    await bus.start();
    return bus;
  }
}

async function authoritiesOf({ tls }: Target): Promise<string | undefined> {
  return tls?.ca === undefined ? undefined : await readCertificates(tls.ca);
}

async function credentialsOf(target: Target): Promise<{ tls?: TlsOptions; sasl?: SaslOptions }> {
  const { tls, sasl } = target;
  const ca = await authoritiesOf(target);
  return { ...(tls && { tls: ca === undefined ? {} : { ca } }), ...(sasl && { sasl }) };
}
