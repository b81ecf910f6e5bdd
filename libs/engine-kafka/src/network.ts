import { TrunklineError } from '@trunkline/bus/engine';
import { type Network, asError } from '@trunkline/kernel';
import { NodeNetwork, TlsNetwork } from '@trunkline/platform';
import type { KafkaSettings } from './options.js';

/** Throws `MISUSE` if a certificate or key cannot be read. */
export function createNetwork({ tls, keepAliveMs }: KafkaSettings): Network {
  try {
    return tls === undefined ? new NodeNetwork({ keepAliveMs }) : new TlsNetwork(tls, { keepAliveMs });
  } catch (cause) {
    throw new TrunklineError('MISUSE', `kafka: tls is invalid: ${asError(cause).message}`, { cause });
  }
}
