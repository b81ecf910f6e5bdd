import { KafkaError } from '@trunkline/kafka-client';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { requireVisibleTopics } from './hidden-topics.js';
import { readDisks } from './mover.js';
import { Operation } from './operation.js';
import { readClusterState } from './state.js';
import { type Dependent, dependentsOf } from './stop-check.js';
import { MIN_ISR, readTopicConfigs } from './topic-configs.js';

const CHECK_INTERVAL_MS = 1_000;
const MAX_ROWS = 20;

/** Exits with 0 only if the node can stop. With `wait`, it checks repeatedly for that many milliseconds. */
export async function safeToStop(session: Session, nodeId: number, options: { readonly wait?: number }): Promise<void> {
  const operation = await Operation.start(session);
  const deadlineMs = performance.now() + (options.wait ?? 0);
  for (; ; await operation.nextPoll(CHECK_INTERVAL_MS)) {
    let dependents: Dependent[];
    try {
      dependents = await check(operation, nodeId);
    } catch (reason) {
      if (!isTransient(reason) || performance.now() >= deadlineMs) throw reason;
      operation.progress(`waiting: ${reason.message}`);
      continue;
    }
    if (dependents.length === 0 || performance.now() >= deadlineMs) return report(operation, nodeId, dependents);
    operation.progress(`waiting: ${summary(nodeId, dependents)}`);
  }
}

async function check(operation: Operation, nodeId: number): Promise<Dependent[]> {
  const state = await readClusterState(operation);
  const { quorum, brokers, partitions, current } = state;
  const topics = partitions.flatMap(({ topic, replicas }) => (replicas.includes(nodeId) ? [topic] : []));
  if (
    topics.length === 0 &&
    ![...brokers, ...quorum.voters, ...quorum.observers].some((one) => one.nodeId === nodeId)
  ) {
    throw new UsageError(`the cluster has no node ${nodeId}; see "trunkline cluster describe"`);
  }
  const [configs, disks] = await Promise.all([
    readTopicConfigs(operation.admin, topics, [MIN_ISR], current),
    readDisks(operation, state),
  ]);
  await requireVisibleTopics(operation, state, disks, nodeId);
  return dependentsOf(nodeId, {
    ...state,
    voters: quorum.voters.map((voter) => voter.nodeId),
    minIsrOf: (topic) => Number(configs.get(topic)?.get(MIN_ISR)?.value ?? 1),
    isOnline: (id, partition) => disks.replicaBytes(id, partition) !== undefined,
  });
}

function isTransient(reason: unknown): reason is Error {
  return reason instanceof KafkaError
    ? reason.retriable
    : reason instanceof CliError && !(reason instanceof UsageError);
}

function summary(nodeId: number, [first, ...others]: readonly Dependent[]): string {
  return `${first!.name} ${others.length === 0 ? 'depends' : `and ${others.length} more depend`} on node ${nodeId}`;
}

function report(operation: Operation, nodeId: number, dependents: readonly Dependent[]): void {
  const isSafe = dependents.length === 0;
  operation.endProgress();
  operation.session.print.result({ nodeId, isSafe, dependents }, () => ({
    head: ['depends on it', 'needs', 'would have nodes'],
    rows: dependents
      .slice(0, MAX_ROWS)
      .map(({ name, needed, remaining }) => [name, needed, remaining.join() || 'none']),
    empty: `node ${nodeId} is safe to stop`,
  }));
  if (isSafe) return;
  const advice = 'wait for the other nodes, or add replicas with "trunkline cluster balance --replication-factor 3"';
  throw new CliError(`${summary(nodeId, dependents)}; ${advice}`);
}
