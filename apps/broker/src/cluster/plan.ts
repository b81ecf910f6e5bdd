import { parseJsonText } from '@trunkline/platform';

/** A local cluster, as stored in `cluster.json` in its data directory. */
export interface ClusterPlan {
  /** Nodes 1 to `voters` are voters. Nodes that join later are not. */
  readonly voters: number;
  /** The port of node 1. Each further node uses the next port. */
  readonly basePort: number;
  /** Overrides of the command's defaults, by Kafka setting name. */
  readonly settings: Readonly<Record<string, string>>;
  readonly clusterId: string;
  /** The nodes that have had a directory. A later directory of such a node is a different replica (KIP-853). */
  readonly formatted: readonly number[];
}

/** The requested cluster is invalid. The message is printed without a stack trace. */
export class PlanError extends Error {
  override readonly name = 'ConfigFault';
}

const NODES_MAX = 9;
const PORT_MAX = 65_535;
/** Settings that differ for each node. */
const PER_NODE_SETTINGS = new Set([
  'node.id',
  'listeners',
  'advertised.listeners',
  'log.dirs',
  'controller.quorum.voters',
  'process.roles',
]);

/** The cluster id, and the nodes that have been formatted. */
export type ClusterIdentity = Pick<ClusterPlan, 'clusterId' | 'formatted'>;

/** Validates the command-line options. Throws {@link PlanError}. */
export function clusterPlan(
  voters: number,
  basePort: number,
  settings: ReadonlyMap<string, string>,
  { clusterId, formatted }: ClusterIdentity,
): ClusterPlan {
  if (!Number.isInteger(voters) || voters < 1 || voters > NODES_MAX) {
    throw new PlanError(`--nodes must be an integer from 1 to ${NODES_MAX}`);
  }
  if (!Number.isInteger(basePort) || basePort < 1 || basePort + NODES_MAX > PORT_MAX) {
    throw new PlanError(`--base-port must be a port from 1 to ${PORT_MAX - NODES_MAX}; each node uses the next port`);
  }
  for (const name of settings.keys()) {
    if (PER_NODE_SETTINGS.has(name))
      throw new PlanError(`--set ${name}: this setting differs for each node and is set by the cluster command`);
  }
  return { voters, basePort, settings: Object.fromEntries(settings), clusterId, formatted };
}

/** Returns the plan with additional settings. Throws {@link PlanError}. */
export function withSettings(plan: ClusterPlan, settings: ReadonlyMap<string, string>): ClusterPlan {
  return clusterPlan(plan.voters, plan.basePort, new Map([...Object.entries(plan.settings), ...settings]), plan);
}

/** Parses `cluster.json`. Throws TextFileError for invalid JSON and {@link PlanError} for an invalid plan. */
export function parsePlan(text: string, path: string): ClusterPlan {
  const parsed = parseJsonText(text, path);
  try {
    const { voters, basePort, settings, clusterId, formatted } = parsed as ClusterPlan;
    if (typeof clusterId !== 'string' || !Array.isArray(formatted)) throw new Error('the cluster id is missing');
    return clusterPlan(voters, basePort, new Map(Object.entries(settings)), { clusterId, formatted });
  } catch (error) {
    throw new PlanError(`${path} cannot be read (${error instanceof Error ? error.message : String(error)})`);
  }
}

/** `HOST:PORT` of a node, which clients and other nodes use. */
export const addressOf = ({ basePort }: ClusterPlan, id: number): string => `127.0.0.1:${basePort + id - 1}`;

/** The directory of a node. */
export const dataDirOf = (id: number, dataDir: string): string => `${dataDir}/node-${id}`;

/** Whether a directory formatted for this node now belongs to one of the cluster's initial voters. */
export const isFirstVoter = ({ voters, formatted }: ClusterPlan, id: number): boolean =>
  id <= voters && !formatted.includes(id);

/** The command line of one node. A node that is not a voter runs as a broker only. */
export function nodeArguments(plan: ClusterPlan, id: number, dataDir: string): string[] {
  if (!Number.isInteger(id) || id < 1 || id > NODES_MAX)
    throw new PlanError(`the node id must be an integer from 1 to ${NODES_MAX}`);
  const voters = Array.from({ length: plan.voters }, (_, index) => `${index + 1}@${addressOf(plan, index + 1)}`);
  const replicationFactor = Math.min(3, plan.voters);
  const settings: Readonly<Record<string, string>> = {
    'default.replication.factor': String(replicationFactor),
    'min.insync.replicas': String(Math.min(2, replicationFactor)),
    'offsets.topic.replication.factor': String(replicationFactor),
    'http.listener': 'off',
    ...plan.settings,
    'node.id': String(id),
    'process.roles': id <= plan.voters ? 'broker,controller' : 'broker',
    'controller.quorum.voters': voters.join(','),
  };
  const set = Object.entries(settings).flatMap(([name, value]) => ['--set', `${name}=${value}`]);
  return ['start', '--listeners', `PLAINTEXT://${addressOf(plan, id)}`, '--data-dir', dataDirOf(id, dataDir), ...set];
}
