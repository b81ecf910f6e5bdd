import { UsageError } from '../core/errors.js';
import { type Target, type TargetOptions, brokerList, chooseTarget } from '../core/target.js';
import { isRedis, splitTarget } from '../redis/target.js';
import { ClientProperties } from './client-properties.js';
import { saslOf } from './sasl.js';
import { tlsOf } from './tls.js';

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const;
const BOOTSTRAP = 'bootstrap.servers';

/**
 * The target of `--command-config`. Precedence of addresses: `--brokers`, the file, TRUNKLINE_BROKERS, the local broker.
 * The current context is never used, because the file's credentials may be those of another cluster.
 */
export async function commandConfigTarget(
  path: string,
  { brokers, context }: TargetOptions,
  environment: Readonly<Record<string, string | undefined>>,
  warn: (text: string) => void,
): Promise<Target> {
  if (context !== undefined) throw new UsageError('--command-config and --context cannot be used together');
  const properties = await ClientProperties.read(path);
  const listed = properties.text(BOOTSTRAP);
  const target =
    brokers === undefined && listed !== undefined
      ? { brokers: addressesOf(properties, listed), chosenBy: path }
      : chooseTarget({ brokers }, environment, { contexts: {} });
  if (splitTarget(target) === undefined && isRedis(target))
    throw new UsageError(`--command-config is for Kafka-protocol brokers, but ${target.chosenBy} names Redis`);
  const protocol = properties.choice('security.protocol', PROTOCOLS) ?? 'PLAINTEXT';
  const credentials = {
    ...(protocol.startsWith('SASL') && { sasl: saslOf(properties) }),
    ...(protocol.endsWith('SSL') && { tls: await tlsOf(properties) }),
  };
  if (properties.isEmpty) warn(`${path} contains no settings`);
  const unused = properties.unused();
  if (unused.length > 0) {
    warn(
      `${path}: ignored, because they are not supported or do not apply to security.protocol=${protocol}: ${unused.join(', ')}`,
    );
  }
  return { ...target, credentials };
}

/** Kafka allows a listener's name in front of an address, and ignores it. */
function addressesOf(properties: ClientProperties, listed: string): string[] {
  const addresses = brokerList(listed).map((address) => address.replace(/^[\w-]+:\/\//, ''));
  if (addresses.length > 0 && addresses.every((address) => /^([\w.-]+|\[[\w:.%]+\]):\d+$/.test(address)))
    return addresses;
  throw properties.error(BOOTSTRAP, 'must be a list of host:port, separated by commas');
}
