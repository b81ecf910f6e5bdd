import { TrunklineError } from '@trunkline/bus/engine';
import { Broker, type BrokerOptions, ConfigFault, StartFault, brokerConfig, memoryDefaults } from '@trunkline/broker';
import { asError, type Disk } from '@trunkline/kernel';
import {
  compression,
  crc32c,
  loadNodeSecurity,
  nodeRandom,
  NodeDisk,
  processLimits,
  totalMemoryBytes,
} from '@trunkline/platform';
import { latestFirst } from './latest-first.js';
import { MemoryDisk } from './memory-disk.js';

/** The ports of one broker. The remaining ones are the same for all brokers in this process. */
export type BrokerEnvironment = Omit<
  BrokerOptions,
  'config' | 'random' | 'crc32c' | 'compression' | 'defer' | 'handlers'
>;

/** Starts a broker. Rejects with `MISUSE` for an invalid setting, or with `ENGINE_UNAVAILABLE` if the start fails. */
export async function startBroker(
  values: ReadonlyMap<string, string>,
  environment: BrokerEnvironment,
): Promise<Broker> {
  try {
    const config = brokerConfig([memoryDefaults(totalMemoryBytes()), { origin: 'embedded', values }]);
    const resources = { heapBytes: processLimits().heapBytes };
    return await Broker.start({
      ...environment,
      config,
      resources,
      security: loadNodeSecurity,
      random: nodeRandom,
      crc32c,
      compression,
      defer: latestFirst(),
    });
  } catch (reason) {
    throw asStartError(reason);
  }
}

/** Creates a broker's disk. On real files it leaves three quarters of the file descriptors to the application. */
export function createDisk(memoryBytesMax: number | undefined): Disk {
  if (memoryBytesMax !== undefined) return new MemoryDisk(memoryBytesMax);
  return new NodeDisk({ descriptorsMax: Math.max(16, Math.floor(processLimits().descriptors / 4)) });
}

const SECOND_PROCESS_ADVICE =
  'embedded() serves one process, so stop the other one. Several instances of an app, as in a PM2 cluster, ' +
  'must share a server through kafka() or redis(). Only an unrelated app should set the option dataDir, which gives it a separate bus';

/** Translates a broker's start-up error to a bus error. */
export function asStartError(reason: unknown): Error {
  if (reason instanceof ConfigFault) return new TrunklineError('MISUSE', reason.message, { cause: reason });
  if (reason instanceof StartFault) {
    const message = reason.message
      .replace(/stop that process, or choose another directory.*/, SECOND_PROCESS_ADVICE)
      .replace('--data-dir (log.dirs)', 'the option dataDir');
    return new TrunklineError('ENGINE_UNAVAILABLE', message, { cause: reason });
  }
  return asError(reason);
}

const ANY_HOST = new Set(['', '0.0.0.0', '::']);

/** The `host:port` of a broker's first TCP listener, if it has one. */
export function bootstrapOf(broker: Broker): string | undefined {
  for (const { address } of broker.addresses) {
    if ('path' in address) continue;
    const host = ANY_HOST.has(address.host) ? '127.0.0.1' : address.host;
    return `${host.includes(':') ? `[${host}]` : host}:${address.port}`;
  }
  return undefined;
}
