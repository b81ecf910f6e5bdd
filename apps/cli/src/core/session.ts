import type { Bus } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import type { RedisEngine } from '@trunkline/engine-redis';
import { type Admin, KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import {
  NodeNetwork,
  TlsNetwork,
  compression,
  crc32c,
  nodeClock,
  nodeRandom,
  nodeScramHashes,
} from '@trunkline/platform';
import { readCertificates } from './certificates.js';
import { confirm } from './confirm.js';
import { contextFile, readContexts } from './context-file.js';
import type { Shutdown } from './shutdown.js';
import { CliError } from './errors.js';
import type { Host } from './host.js';
import { requiresLogin } from './login-probe.js';
import { Printer } from './printer.js';
import { isRedis, splitTarget } from '../redis/target.js';
import { type Credentials, type Target, chooseTarget } from './target.js';

/** Options that every command takes. */
export interface CommonOptions {
  readonly brokers?: string;
  readonly context?: string;
  readonly commandConfig?: string;
  readonly output: 'table' | 'json';
  /** Milliseconds. */
  readonly timeout: number;
  readonly yes?: boolean;
  /** Only the commands that use paused groups have this option. */
  readonly sharedTopicPrefix?: string;
}

const MAX_CONNECT_MS = 5_000;
/** Connecting is abandoned after this many failed attempts per broker address. */
const CONNECT_ATTEMPTS = 3;
const CLIENT_ID = 'trunkline-cli';
/** Where a user of the CLI sets what the client's errors call `tls` and `sasl`. */
const CONTEXT_OPTIONS =
  '--tls, --ca, --username and --mechanism of "trunkline context set", or --command-config for a client certificate';
const FILE_SETTINGS = 'security.protocol, ssl.truststore.*, ssl.keystore.* and sasl.* in --command-config';

/** The connections, options and output of one command. Everything it opens is closed on shutdown. */
export class Session {
  readonly print: Printer;
  readonly timeoutMs: number;
  #target: Promise<Target> | undefined;
  #client: Promise<KafkaClient> | undefined;
  #bus: Promise<Bus> | undefined;
  #redis: RedisEngine | undefined;
  #engine: BusEngine | undefined;

  constructor(
    readonly options: CommonOptions,
    readonly shutdown: Shutdown,
    readonly host: Host,
  ) {
    const { stdout, stderr, env: environment } = host;
    this.print = new Printer({ stdout, stderr, environment, isJson: options.output === 'json' });
    this.timeoutMs = options.timeout;
  }

  get signal(): AbortSignal {
    return this.shutdown.signal;
  }

  /** Resolves the brokers to use. */
  target(): Promise<Target> {
    this.#target ??= this.#chooseTarget();
    return this.#target;
  }

  /** The context file is read only if it can affect the result. */
  async #chooseTarget(): Promise<Target> {
    const { brokers, context, commandConfig } = this.options;
    if (commandConfig !== undefined) {
      const { commandConfigTarget } = await import('../command-config/target.js');
      return await commandConfigTarget(commandConfig, this.options, this.host.env, (text) =>
        this.print.note(`warning: ${text}`),
      );
    }
    const isGiven = brokers !== undefined || (context === undefined && this.host.env['TRUNKLINE_BROKERS']);
    const contexts = isGiven ? { contexts: {} } : await readContexts(contextFile(this.host.env));
    return chooseTarget({ brokers, context }, this.host.env, contexts);
  }

  /** If the target has both brokers and Redis, returns a session for its brokers alone. */
  async brokersOnly(): Promise<Session | undefined> {
    const both = splitTarget(await this.target());
    if (both === undefined) return undefined;
    const session = new Session(this.options, this.shutdown, this.host);
    session.#target = Promise.resolve(both.topics);
    return session;
  }

  /** Returns the Redis engine of {@link bus}, or undefined if the target is only a Kafka-protocol cluster. */
  async redis(): Promise<RedisEngine | undefined> {
    const target = await this.target();
    if (splitTarget(target) === undefined && !isRedis(target)) return undefined;
    await this.bus();
    return this.#redis;
  }

  /** Connects to the Redis of a target that also has brokers. Rejects if it does not respond. */
  async pingRedis(): Promise<void> {
    const engine = await this.#redisEngine(splitTarget(await this.target())!.rest);
    this.shutdown.addCleanup(() => engine.close());
    await engine.start();
    await engine.native().ping();
  }

  /** Returns the engine of {@link bus}. */
  async engine(): Promise<BusEngine> {
    await this.bus();
    return this.#engine!;
  }

  /** Connects on first use. Rejects with CliError if no broker is reachable or the target is Redis. */
  client(): Promise<KafkaClient> {
    this.#client ??= this.#connect();
    return this.#client;
  }

  async admin(): Promise<Admin> {
    const client = await this.client();
    return client.admin({ timeoutMs: this.timeoutMs });
  }

  /** Starts a bus for this process on first use. */
  bus(): Promise<Bus> {
    this.#bus ??= this.#startBus();
    return this.#bus;
  }

  /** Asks for confirmation on a terminal, and requires `--yes` elsewhere. Throws CliError without confirmation. */
  async confirm(action: string): Promise<void> {
    if (this.options.yes !== true) await confirm(action, this.host, this.signal);
  }

  async #connect(): Promise<KafkaClient> {
    const given = await this.target();
    const target = splitTarget(given)?.topics ?? given;
    const { brokers, chosenBy } = target;
    if (isRedis(target)) {
      const problem = `this command needs a Kafka-protocol cluster, but ${chosenBy} names Redis`;
      throw new CliError(
        `${problem}; Redis supports console, queues, jobs, tenants, sets, schedules, dead, groups describe, groups pause, groups resume, groups reset, groups delete, request, produce, consume and tail`,
      );
    }
    const { tls, sasl } = await credentialsOf(target);
    const abortConnect = new AbortController();
    let failures = 0;
    let lastError: KafkaError | undefined;
    const client = new KafkaClient(
      {
        bootstrap: brokers,
        clientId: CLIENT_ID,
        requestTimeoutMs: Math.min(this.timeoutMs, 30_000),
        ...(sasl !== undefined && { sasl }),
        observer: {
          connectFailed: (_node, _connection, reason) => {
            lastError = reason;
            failures += 1;
            if (failures >= CONNECT_ATTEMPTS * brokers.length) abortConnect.abort();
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
    this.shutdown.addCleanup(() => client.close({ timeoutMs: 1_000 }));
    const timeoutMs = Math.min(this.timeoutMs, MAX_CONNECT_MS);
    try {
      await client.cluster.features(undefined, {
        timeoutMs,
        signal: AbortSignal.any([abortConnect.signal, this.signal]),
      });
    } catch (reason) {
      const error = lastError ?? KafkaError.from(reason, 'UNREACHABLE');
      const detail = error.advice === undefined ? error.detail : `${error.detail}; ${error.advice}`;
      const advice =
        tls === undefined && sasl === undefined && !detail.includes('TLS')
          ? 'start one with "trunkline dev", or pass other addresses with --brokers; an app with embedded() has a port only with the option listeners'
          : `check the addresses, and the TLS and login settings: ${target.credentials === undefined ? CONTEXT_OPTIONS : FILE_SETTINGS}`;
      throw new CliError(
        `cannot connect to a broker at ${brokers.join(', ')} (from ${chosenBy}): ${detail}; ${advice}`,
        { cause: reason },
      );
    }
    if (sasl === undefined && (await requiresLogin(client, this.signal))) {
      throw new CliError(
        `the broker at ${brokers.join(', ')} (from ${chosenBy}) closes every connection, so it probably requires a login; give SASL settings with --command-config or --context`,
      );
    }
    return client;
  }

  async #startBus(): Promise<Bus> {
    const { Bus, combined } = await import('@trunkline/bus');
    const target = await this.target();
    const both = splitTarget(target);
    const engine =
      both === undefined
        ? await (isRedis(target) ? this.#redisEngine(target) : this.#kafkaEngine(target))
        : combined({ topics: await this.#kafkaEngine(both.topics), rest: await this.#redisEngine(both.rest) });
    this.#engine = engine;
    const { sharedTopicPrefix = '' } = this.options;
    const bus = new Bus({
      service: CLIENT_ID,
      engine,
      clock: nodeClock,
      random: nodeRandom,
      sharedTopicPrefix,
      announcements: false,
    });
    this.shutdown.addCleanup(() => bus.drain(1_000));
    await bus.start();
    return bus;
  }

  async #kafkaEngine(target: Target): Promise<BusEngine> {
    await this.client(); // The client gives the clearest error if no broker is reachable.
    const { kafka } = await import('@trunkline/engine-kafka');
    const { tls, sasl } = await credentialsOf(target);
    return kafka({
      brokers: target.brokers,
      clientId: CLIENT_ID,
      // A short timeout is meant for the response of a call, and must not fail the engine's own requests.
      requestTimeoutMs: Math.ceil(Math.min(Math.max(this.timeoutMs, MAX_CONNECT_MS), 30_000)),
      ...(tls !== undefined && { tls }),
      ...(sasl !== undefined && { sasl }),
    });
  }

  async #redisEngine(target: Target): Promise<RedisEngine> {
    const { redisEngine } = await import('../redis/engine.js');
    const connectTimeoutMs = Math.min(this.timeoutMs, MAX_CONNECT_MS);
    this.#redis = redisEngine(target, await readCa(target), connectTimeoutMs);
    return this.#redis;
  }
}

async function readCa({ tls }: Target): Promise<string | undefined> {
  return tls?.ca === undefined ? undefined : await readCertificates(tls.ca);
}

async function credentialsOf(target: Target): Promise<Credentials> {
  if (target.credentials !== undefined) return target.credentials;
  const { tls, sasl } = target;
  const ca = await readCa(target);
  return { ...(tls && { tls: ca === undefined ? {} : { ca } }), ...(sasl && { sasl }) };
}
