import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type AnyHandler, Broker, type BrokerOptions, brokerConfig } from '@trunkline/broker';
import { type Clock, type Disk, type Logger, type Network, silentLogger } from '@trunkline/kernel';
import { NodeDisk, compression, crc32c, loadNodeSecurity, nodeClock, nodeRandom } from '@trunkline/platform';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import { InProcessNetwork } from '../fakes/in-process-network.js';
import { LinkClient } from './link-client.js';

export interface TestBrokerOptions {
  /** Broker settings under Kafka's names. */
  readonly config?: Readonly<Record<string, string>>;
  /** Default: real files. */
  readonly disk?: Disk;
  /** Default: a new temporary directory, which `stop` removes. A given directory is not removed. */
  readonly dataDir?: string;
  /** Default: in-process links. With a `NodeNetwork`, the broker listens on a free port of 127.0.0.1. */
  readonly network?: Network;
  readonly clock?: Clock;
  readonly logger?: Logger;
  /** Default: every API of the broker. */
  readonly handlers?: readonly AnyHandler[];
  readonly resources?: BrokerOptions['resources'];
}

/** A real broker in the test process, with real files and in-process links. */
export interface TestBroker {
  /** The running broker. `restart` replaces it. */
  readonly broker: Broker;
  readonly dataDir: string;
  /** Invariant violations so far. `stop` throws the first one. */
  readonly defects: readonly Error[];
  /** Sends one request over the fixture's own connection, and resolves with the response body. */
  send<A extends AnyApi>(api: A, version: number, body: Encodable<A['request']>): Promise<Decoded<A['response']>>;
  /** Opens another connection. */
  connect(clientId?: string | null): LinkClient;
  /** Closes the broker gracefully and starts a new one on the same directory. */
  restart(config?: Readonly<Record<string, string>>): Promise<void>;
  /** Closes the broker and removes its directory. */
  stop(): Promise<void>;
}

/** Starts a broker, and resolves once it serves requests. */
export async function startTestBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  const dataDir = options.dataDir ?? (await mkdtemp(join(tmpdir(), 'trunkline-broker-')));
  const network = options.network ?? new InProcessNetwork();
  const defects: Error[] = [];
  const start = async (config: Readonly<Record<string, string>>): Promise<Broker> => {
    const settings = { listeners: 'PLAINTEXT://127.0.0.1:0', 'log.dirs': dataDir, ...config };
    return await Broker.start({
      config: brokerConfig([{ origin: 'test', values: new Map(Object.entries(settings)) }]),
      disk: options.disk ?? new NodeDisk(),
      network,
      clock: options.clock ?? nodeClock,
      security: loadNodeSecurity,
      random: nodeRandom,
      logger: options.logger ?? silentLogger,
      crc32c,
      compression,
      defer: setImmediate,
      ...(options.resources !== undefined && { resources: options.resources }),
      onDefect: (defect) => void defects.push(defect),
      ...(options.handlers === undefined ? {} : { handlers: options.handlers }),
    });
  };
  let config = options.config ?? {};
  let broker = await start(config).catch(async (reason: unknown) => {
    if (options.dataDir === undefined) await rm(dataDir, { recursive: true, force: true });
    throw reason;
  });
  let own: LinkClient | undefined;
  const connect = (clientId?: string | null): LinkClient => new LinkClient(broker.link(), clientId);
  return {
    get broker() {
      return broker;
    },
    dataDir,
    defects,
    connect,
    send: (api, version, body) => {
      if (own?.open !== true) own = connect();
      return own.send(api, version, body);
    },
    restart: async (changed = {}) => {
      await broker.close();
      config = { ...config, ...changed };
      broker = await start(config);
    },
    stop: async () => {
      await broker.close();
      if (options.dataDir === undefined) await rm(dataDir, { recursive: true, force: true });
      if (defects[0] !== undefined) throw defects[0];
    },
  };
}
