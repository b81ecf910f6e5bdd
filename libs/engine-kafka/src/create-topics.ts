import type { PlannedTopic } from '@trunkline/bus/engine';
import type { Admin, KafkaError } from '@trunkline/kafka-client';
import { hasRole } from '@trunkline/kernel';
import { NO_SIZE_LIMIT } from './topic-configs.js';

const YEAR_MS = 365 * 86_400_000;
const SEGMENT_CONFIGS = new Set(['segment.bytes', 'segment.ms', 'max.compaction.lag.ms']);

/** The configs that a topic can do without, in the order in which they are given up. */
const OPTIONAL_CONFIGS: readonly ((name: string, value: string, topic?: string) => boolean)[] = [
  (name) => SEGMENT_CONFIGS.has(name),
  (name, value) => name === 'retention.bytes' && value === NO_SIZE_LIMIT,
  (name) => name === 'delete.retention.ms',
  // On a managed service that limits retention, the topics of dead letters and their markers must still be created.
  (name, value, topic = '') => name === 'retention.ms' && Number(value) > YEAR_MS && hasRole(topic, 'dead', 'redriven'),
];

/** The outcome of creating one topic. */
export interface TopicCreation {
  /** The topic as it was last requested. */
  readonly topic: PlannedTopic;
  readonly error: KafkaError | undefined;
  /** The configs that the brokers report for the topic, including their defaults. Not every broker reports them. */
  readonly configs: Readonly<Record<string, string | undefined>>;
}

/** Whether the config is one that {@link createPlannedTopics} may leave out. */
export function isOptionalConfig(name: string, value: string): boolean {
  return OPTIONAL_CONFIGS.some((isOptional) => isOptional(name, value));
}

/**
 * Creates the topics of a plan, and returns their outcomes in the same order. Managed services limit topic configs, so
 * a topic whose configs are rejected is requested again without its segment configs, then without `retention.bytes=-1`,
 * then without `delete.retention.ms`, and then without the long retention of dead letters. Its `requiredConfigs` are
 * always sent.
 */
export async function createPlannedTopics(
  admin: Admin,
  topics: readonly PlannedTopic[],
  options: { readonly timeoutMs?: number; readonly validateOnly?: boolean } = {},
): Promise<TopicCreation[]> {
  const creations = new Map<string, TopicCreation>();
  for (let pending = topics; pending.length > 0;) {
    const outcomes = await admin.topics.create(pending, options);
    pending = pending.flatMap((topic) => {
      const outcome = outcomes.get(topic.name);
      const configs = Object.fromEntries(outcome?.value?.configs ?? []);
      creations.set(topic.name, { topic, error: outcome?.error, configs });
      return outcome?.error?.is('POLICY_VIOLATION', 'INVALID_CONFIG') === true ? (withFewerConfigs(topic) ?? []) : [];
    });
  }
  return [...creations.values()];
}

function withFewerConfigs(topic: PlannedTopic): PlannedTopic | undefined {
  const configs = Object.entries(topic.configs);
  for (const isOptional of OPTIONAL_CONFIGS) {
    const kept = configs.filter(
      ([name, value]) => !isOptional(name, value, topic.name) || topic.requiredConfigs?.includes(name) === true,
    );
    if (kept.length < configs.length) return { ...topic, configs: Object.fromEntries(kept) };
  }
  return undefined;
}
