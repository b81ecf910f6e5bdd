import { it } from '@jest/globals';
import type { ClientPorts } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom, nodeScramHashes } from '@trunkline/platform';
import {
  freePorts,
  apacheKafkaVersion,
  itUnless,
  startApacheKafka,
  startTestBroker,
  whyLeftOut,
} from '@trunkline/test-support';

/** A broker that runs for one spec file. */
export interface RunningBroker {
  /** `host:port`. */
  readonly bootstrap: string;
  close(): Promise<void>;
}

/** The optional features of a broker. */
export interface BrokerFeatures {
  readonly transactions: boolean;
  /** KIP-848. */
  readonly consumerGroups: boolean;
  /** KIP-932. */
  readonly shareGroups: boolean;
  /** Credentials, ACLs and quotas. */
  readonly security: boolean;
}

/** A broker that can be killed and then restarted at the same address with its data. */
export interface RestartableBroker extends RunningBroker {
  kill(): Promise<void>;
  start(): Promise<void>;
}

export interface TestedBroker {
  readonly name: string;
  readonly has: BrokerFeatures;
  /** `config` applies to our broker only. Apache Kafka may be shared between spec files and keeps its own config. */
  start(config?: Readonly<Record<string, string>>): Promise<RunningBroker>;
  /** Starts a broker that no other spec file uses. */
  startRestartable(): Promise<RestartableBroker>;
}

/**
 * Kafka 3.9, selected by `TRUNKLINE_KAFKA_VERSION`, has KIP-848 groups and share groups only as previews, which are not
 * tested.
 */
const isBeforeKafka4 = Number.parseInt(apacheKafkaVersion(), 10) < 4;

/** Why this run cannot start Apache Kafka, or undefined if it can. */
export const ownKafkaSkipReason = whyLeftOut('Apache Kafka', apacheKafkaVersion());
/** Why this run skips all tests against Apache Kafka, or undefined if it runs them. */
export const apacheKafkaSkipReason = process.env['TRUNKLINE_TEST_KAFKA'] === undefined ? ownKafkaSkipReason : undefined;

const previewOnly = `Apache Kafka ${apacheKafkaVersion()} lacks this feature or has it only as a preview`;

/** Declares a test for a feature of Apache Kafka 4, such as transaction version 2 or a newer admin request version. */
export function itSinceKafka4({ name: broker }: TestedBroker, name: string, body: () => Promise<void>): void {
  itUnless(isBeforeKafka4 && broker === 'Apache Kafka' ? previewOnly : undefined, name, body);
}

/**
 * The brokers that the client is tested against: ours, in this process over TCP, and Apache Kafka. Apache Kafka is the
 * server that `TRUNKLINE_TEST_KAFKA` (host:port) names, or else one that the spec starts. It is skipped if it is not
 * installed and the run allows that ({@link apacheKafkaSkipReason}).
 */
export function kafkaBrokers(): readonly TestedBroker[] {
  return apacheKafkaSkipReason === undefined ? [trunkline, apacheKafka] : [trunkline];
}

/** The brokers that have a feature. If none has it, the file reports one skipped test with the reason. */
export function kafkaBrokersWith(feature: keyof BrokerFeatures): readonly TestedBroker[] {
  const brokers = kafkaBrokers().filter(({ has }) => has[feature]);
  if (brokers.length === 0)
    it.skip(`needs a broker with ${feature}: ${apacheKafkaSkipReason ?? previewOnly}`, () => {});
  return brokers;
}

/** The Node.js implementations of the client's ports. */
export function nodePorts(overrides: Partial<ClientPorts> = {}): ClientPorts {
  return {
    network: new NodeNetwork(),
    clock: nodeClock,
    random: nodeRandom,
    crc32c,
    compression,
    hashes: nodeScramHashes,
    logger: silentLogger,
    ...overrides,
  };
}

const OUR_SETTINGS = {
  'auto.create.topics.enable': 'false',
  'group.initial.rebalance.delay.ms': '0',
  'group.consumer.min.heartbeat.interval.ms': '50',
  'group.consumer.heartbeat.interval.ms': '50',
};

export const trunkline: TestedBroker = {
  name: 'Trunkline',
  has: { transactions: true, consumerGroups: true, shareGroups: true, security: true },
  start: async (config = {}) => {
    const test = await startTestBroker({ network: new NodeNetwork(), config: { ...OUR_SETTINGS, ...config } });
    const { host, port } = test.broker.addresses[0]!.advertised;
    return { bootstrap: `${host}:${port}`, close: () => test.stop() };
  },
  startRestartable: async () => {
    const bootstrap = `127.0.0.1:${await freePortPair()}`;
    const config = { ...OUR_SETTINGS, listeners: `PLAINTEXT://${bootstrap}` };
    const test = await startTestBroker({ network: new NodeNetwork(), config });
    return { bootstrap, kill: () => test.broker.close(), start: () => test.restart(), close: () => test.stop() };
  },
};

export const apacheKafka: TestedBroker = {
  name: 'Apache Kafka',
  has: { transactions: true, consumerGroups: !isBeforeKafka4, shareGroups: !isBeforeKafka4, security: true },
  start: async () => {
    const bootstrap = process.env['TRUNKLINE_TEST_KAFKA'];
    if (bootstrap !== undefined) return { bootstrap: bootstrap, close: async () => {} };
    return await startApacheKafka({ port: await freePortPair() });
  },
  startRestartable: async () => await startApacheKafka({ port: await freePortPair() }),
};

/** Returns a free port whose successor, used for the controller, is also free. */
export function freePortPair(): Promise<number> {
  return freePorts(2);
}
