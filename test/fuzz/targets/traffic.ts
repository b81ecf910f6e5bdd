import { deepStrictEqual } from 'node:assert';
import { KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { type Logger, type Network, silentLogger } from '@trunkline/kernel';
import { SeededRandom, compression, crc32c } from '@trunkline/platform';
import { CorruptingProxy, type Direction } from '../corrupting-proxy.js';
import { HASHES, PASSWORD } from '../credentials.js';
import { FuzzedBroker } from '../fuzzed-broker.js';
import type { Round } from '../round.js';
import { type Attempt, WORKLOADS } from '../workloads.js';

const CLIENTS_PER_ROUND = 4;
const INTERNAL_ERROR = /TypeError|RangeError|Cannot read|is not a function|is not iterable|nvariant/;

/**
 * Our client and our broker, with a proxy that corrupts what one of them receives. Each call of the client must settle,
 * and fail only with a KafkaError.
 */
export async function fuzzTraffic(round: Round, direction: Direction): Promise<void> {
  const fuzzed = await new FuzzedBroker(round.seed).start();
  const proxy = new CorruptingProxy(round, direction);
  const isSecured = round.chance(20);
  const network: Network = {
    listen: () => Promise.reject(new Error('a client does not listen')),
    connect: async () => proxy.connect(fuzzed.broker.link(isSecured ? 'SECURED' : undefined)),
  };
  const internalErrors: string[] = [];
  const watch: Logger['warn'] = (message, fields) => {
    const line = `${message} ${Object.values(fields ?? {}).join(' ')}`;
    if (INTERNAL_ERROR.test(line)) internalErrors.push(line);
  };
  const logger = { ...silentLogger, warn: watch, error: watch };
  const ports = { network, logger, clock: fuzzed.clock, random: new SeededRandom(round.seed), crc32c, compression };
  const sasl = { mechanism: 'SCRAM-SHA-256', username: 'alice', password: PASSWORD } as const;
  for (let count = 0; count < CLIENTS_PER_ROUND; count++) {
    proxy.percent = round.pick([10, 20, 40]);
    const client = new KafkaClient(
      { bootstrap: 'proxy:9092', requestTimeoutMs: 2_000, ...(isSecured && { sasl }) },
      { ...ports, hashes: HASHES },
    );
    await fuzzed.run('the workloads', Promise.all(WORKLOADS.map((workload) => workload(client, attempt, round))));
    await fuzzed.run('closing the client', client.close());
    deepStrictEqual(internalErrors, []);
  }
  await fuzzed.checkAndStop();
}

const attempt: Attempt = async (call) => {
  try {
    return await call();
  } catch (reason) {
    if (reason instanceof KafkaError && !INTERNAL_ERROR.test(`${reason.message} ${String(reason.cause)}`))
      return undefined;
    throw reason;
  }
};
