import type { Admin } from '@trunkline/kafka-client';
import { CliError } from '../core/errors.js';
import { requestStep } from './decommission-request.js';
import type { Disks } from './disks.js';
import { type Operation, listed } from './operation.js';
import type { ClusterState } from './state.js';

export const NEEDS_ALL_TOPICS = 'use a login with Describe and DescribeConfigs on every topic';

/** The `existing` topics that a listing has silently omitted, because the login may not describe them. */
export async function hiddenTopics(
  admin: Admin,
  existing: readonly string[],
  visible: readonly string[],
): Promise<string[]> {
  const known = new Set(visible);
  const unknown = existing.filter((name) => !known.has(name));
  if (unknown.length === 0) return [];
  const { failures } = await admin.topics.describe(unknown);
  return failures.filter(([, error]) => error.is('TOPIC_AUTHORIZATION_FAILED')).map(([name]) => name);
}

/** Throws CliError if the node may have replicas that `state` lacks. */
export async function requireVisibleTopics(
  operation: Operation,
  { partitions }: ClusterState,
  disks: Disks,
  nodeId: number,
): Promise<void> {
  const status = await requestStep(operation, nodeId, 'describe');
  const held = status?.topics ?? disks.topics(disks.responded(nodeId) ? nodeId : undefined);
  const visible = partitions.map(({ topic }) => topic);
  const hidden = await hiddenTopics(operation.admin, held, visible);
  if (hidden.length === 0) return;
  const problem = `topics that this login cannot describe may depend on node ${nodeId}: ${listed(hidden)}`;
  throw new CliError(`${problem}; ${NEEDS_ALL_TOPICS}`);
}
