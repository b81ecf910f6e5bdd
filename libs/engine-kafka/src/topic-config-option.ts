import { TrunklineError } from '@trunkline/bus/engine';

/**
 * The configs that `topicConfigs` must not set, because they differ from topic to topic or must agree with another
 * option.
 */
const MANAGED_CONFIGS: Readonly<Record<string, string>> = {
  'cleanup.policy': 'it would also apply to queues and dead letters; set compact on the contract of a topic instead',
  'max.message.bytes': 'set maxMessageBytes instead',
};
/**
 * The configs that the engine reads itself and therefore validates, each with its minimum. The brokers validate all
 * others.
 */
const INTEGER_CONFIGS: Readonly<Record<string, number>> = { 'min.insync.replicas': 1, 'retention.ms': -1 };

/** Validates the option `topicConfigs`, and converts its values to strings. `replicationFactor` is -1 if unknown. */
export function checkedTopicConfigs(given: unknown, replicationFactor: number): Readonly<Record<string, string>> {
  if (typeof given !== 'object' || given === null || Symbol.iterator in given) {
    throw new TrunklineError('MISUSE', `kafka: topicConfigs must be an object such as { 'min.insync.replicas': 2 }`);
  }
  const configs = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, valueOf(name, value)]));
  if (replicationFactor > 0 && Number(configs['min.insync.replicas']) > replicationFactor) {
    throw invalid('min.insync.replicas', `must not exceed replicationFactor (${replicationFactor})`);
  }
  return Object.freeze(configs);
}

function valueOf(name: string, value: unknown): string {
  if (Object.hasOwn(MANAGED_CONFIGS, name)) throw invalid(name, `is not allowed: ${MANAGED_CONFIGS[name]}`);
  if (typeof value !== 'string' && typeof value !== 'boolean' && !Number.isFinite(value)) {
    throw invalid(name, `must be a string, a number or a boolean, got ${String(value)}`);
  }
  const text = String(value);
  const min = Object.hasOwn(INTEGER_CONFIGS, name) ? INTEGER_CONFIGS[name] : undefined;
  if (min !== undefined && !(/^-?\d+$/.test(text) && Number(text) >= min)) {
    throw invalid(name, `must be an integer of at least ${min}, got ${JSON.stringify(value)}`);
  }
  return text;
}

function invalid(name: string, problem: string): TrunklineError {
  return new TrunklineError('MISUSE', `kafka: topicConfigs[${JSON.stringify(name)}] ${problem}`);
}
