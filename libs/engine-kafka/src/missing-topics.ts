import { TrunklineError } from '@trunkline/bus/engine';
import { type Admin, type Cluster, KafkaError } from '@trunkline/kafka-client';

const ADVICE = '"trunkline plan" lists the topics and ACLs that the application needs';

/** Rejects with one ENGINE_REFUSED that names every topic that does not exist or may not be described. */
export async function requireTopics(admin: Admin, names: readonly string[], timeoutMs: number): Promise<void> {
  const { failures } = await admin.topics.describe(names, { timeoutMs });
  const failedWith = (code: string): string[] =>
    failures.flatMap(([name, error]) => (error.code === code ? [name] : [])).toSorted();
  const missing = failedWith('UNKNOWN_TOPIC_OR_PARTITION');
  const denied = failedWith('TOPIC_AUTHORIZATION_FAILED');
  const problems = [
    ...(missing.length > 0 ? [`these topics do not exist: ${missing.join(', ')}`] : []),
    ...(denied.length > 0
      ? [`access to these topics is denied (TOPIC_AUTHORIZATION_FAILED): ${denied.join(', ')}`]
      : []),
  ];
  if (problems.length === 0) return;
  throw new TrunklineError('ENGINE_REFUSED', `createTopics is false, and ${problems.join('; ')}; ${ADVICE}`);
}

/** Explains a denied creation. A topic on which the client has no right looks missing, although it may exist. */
export async function deniedTopicError(admin: Admin, name: string): Promise<TrunklineError> {
  const isHidden = (await admin.topics.describe([name])).get(name)?.error?.code === 'TOPIC_AUTHORIZATION_FAILED';
  const problem = isHidden
    ? `access to topic ${name} is denied: TOPIC_AUTHORIZATION_FAILED: this user has no right on it`
    : `topic ${name} cannot be created: TOPIC_AUTHORIZATION_FAILED: this user lacks the right Create`;
  return new TrunklineError('ENGINE_REFUSED', `${problem}; ${ADVICE}`);
}

/** A topic that this client may not describe counts as missing. */
export async function isVisibleTopic(cluster: Cluster, topic: string): Promise<boolean> {
  try {
    return (await cluster.topic(topic)) !== undefined;
  } catch (reason) {
    if (reason instanceof KafkaError && reason.code === 'TOPIC_AUTHORIZATION_FAILED') return false;
    throw reason;
  }
}
