import type { SaslOptions } from '@trunkline/kafka-client';
import { shellCommand } from '@trunkline/kernel';
import type { TlsOptions } from '@trunkline/platform';
import { type BrokerContext, type Contexts } from './context-file.js';
import { CliError } from './errors.js';

export const DEFAULT_BROKER = '127.0.0.1:9092';

/** The brokers that a command connects to, and where that choice came from. */
export interface Target extends BrokerContext {
  /** For error messages, such as `--brokers` or `context production`. */
  readonly chosenBy: string;
  /** Those of `--command-config`. A context has `tls` and `sasl` instead. */
  readonly credentials?: Credentials;
}

export interface Credentials {
  readonly tls?: TlsOptions;
  readonly sasl?: SaslOptions;
}

export interface TargetOptions {
  readonly brokers?: string | undefined;
  readonly context?: string | undefined;
}

/** Precedence: `--brokers`, `--context`, TRUNKLINE_BROKERS, the current context, the local broker. */
export function chooseTarget(
  { brokers, context }: TargetOptions,
  environment: Readonly<Record<string, string | undefined>>,
  { current, contexts }: Contexts,
): Target {
  if (brokers !== undefined) return { brokers: brokerList(brokers), chosenBy: '--brokers' };
  const fromEnvironment = environment['TRUNKLINE_BROKERS'] ?? '';
  if (context === undefined && fromEnvironment !== '')
    return { brokers: brokerList(fromEnvironment), chosenBy: 'TRUNKLINE_BROKERS' };
  const name = context ?? current;
  if (name === undefined) return { brokers: [DEFAULT_BROKER], chosenBy: 'the default' };
  const found = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (found !== undefined) return { ...found, chosenBy: `context ${name}` };
  const known = Object.keys(contexts).join(', ') || 'none';
  throw new CliError(
    `context ${name} does not exist (known: ${known}); create it with "${shellCommand`trunkline context set ${name}`}"`,
  );
}

/** Removes the user name and password from an address, for display. */
export function withoutCredentials(broker: string): string {
  return broker.replace(/([?&]sentinelPassword=)[^&]*/gi, '$1***').replace(/^(\w+:\/\/).*@/, '$1');
}

/** Splits `host:port,host:port` and drops empty entries. */
export function brokerList(text: string): readonly string[] {
  return text
    .split(',')
    .map((broker) => broker.trim())
    .filter((broker) => broker !== '');
}
