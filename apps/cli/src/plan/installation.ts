import type { PlannedTopic } from '@trunkline/bus';
import { JOB_STORE_CONFIG, hasJobStore } from '@trunkline/kafka-client';
import type { Session } from '../core/session.js';
import type { PlanFile, Resources } from './plan-file.js';

export interface FittedPlan {
  readonly parts: readonly Resources[];
  /** The queues and schedules that were planned for the job store, and are on the log-based store. */
  readonly onLogStore: readonly string[];
}

/** Adds what the queues need that exist on the log-based store. They stay there until they are migrated. */
export async function fitToCluster(session: Session, plan: PlanFile): Promise<FittedPlan> {
  const { fallbacks } = plan;
  const isTrunkline = await hasJobStore((await session.client()).cluster);
  if (fallbacks.length === 0) {
    const topics = isTrunkline ? plan.topics.map(withBrokerRetention) : plan.topics;
    return { parts: [{ topics, acls: plan.acls }], onLogStore: [] };
  }
  if (!isTrunkline) {
    const topics = plan.topics.filter((topic) => !isQueue(topic));
    return { parts: [{ topics, acls: plan.acls }, ...fallbacks], onLogStore: fallbacks.map(({ topic }) => topic) };
  }
  const resources = fallbacks.map(({ topic: name }) => ({ type: 'topic', name }) as const);
  const described = await (await session.admin()).configs.describe(resources, { names: [JOB_STORE_CONFIG] });
  const applying = fallbacks.filter((_, at) => {
    const resource = resources[at]!;
    if (described.get(resource)?.error?.is('UNKNOWN_TOPIC_OR_PARTITION') === true) return false;
    return described.value(resource).get(JOB_STORE_CONFIG)?.value?.trim().toLowerCase() !== 'true';
  });
  return { parts: [plan, ...applying], onLogStore: applying.map(({ topic }) => topic) };
}

/** On Trunkline's broker no worker deletes finished jobs, so a topic that was planned for Apache Kafka needs a retention. */
function withBrokerRetention({ finishedRetentionMs, ...topic }: PlannedTopic): PlannedTopic {
  if (finishedRetentionMs === undefined) return topic;
  return { ...topic, configs: { ...topic.configs, 'retention.ms': String(finishedRetentionMs) } };
}

function isQueue({ configs }: PlannedTopic): boolean {
  return configs[JOB_STORE_CONFIG] === 'true';
}
