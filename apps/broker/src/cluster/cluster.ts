import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { nodeRandom, readTextFileSync } from '@trunkline/platform';
import { formatNode, isFormatted } from '../format/format.js';
import { readSettings } from '../settings.js';
import { type NodeProcess, startNode } from './node-process.js';
import {
  type ClusterPlan,
  PlanFault,
  addressOf,
  clusterPlan,
  dataDirOf,
  isFirstVoter,
  nodeArguments,
  parsePlan,
  withSettings,
} from './plan.js';

/** The options of `trunkline-broker cluster`. An undefined value is taken from `cluster.json`, or else defaults. */
export interface ClusterOptions {
  readonly nodes: number | undefined;
  readonly basePort: number | undefined;
  readonly dataDir: string;
  readonly settings: ReadonlyMap<string, string>;
}

const PLAN = 'cluster.json';
const DEFAULTS = { nodes: 3, basePort: 19_092 };

/**
 * Starts all nodes and runs until a signal stops it. Prints each node's process id, then `ready HOST:PORT,…` once all
 * are serving. A killed node stays down until `start-node` restarts it; the others keep running.
 */
export async function startCluster(options: ClusterOptions): Promise<void> {
  const plan = planOf(options);
  const ids = Array.from({ length: plan.voters }, (_, index) => index + 1);
  await formatNodes(plan, ids, options.dataDir);
  const nodes = ids.map((id) => startNode(id, nodeArguments(plan, id, options.dataDir)));
  for (const { id, pid } of nodes) say(`node ${id}: process ${pid}, ${addressOf(plan, id)}`);
  const end = endWithSignals(nodes);
  try {
    await Promise.all(nodes.map(({ ready }) => ready));
  } catch (error) {
    end('SIGTERM');
    await Promise.all(nodes.map(({ ended }) => ended));
    throw error;
  }
  say(`ready ${ids.map((id) => addressOf(plan, id)).join(',')}`);
  for (const node of nodes) void node.ended.then((how) => tellEnd(node.id, how, options.dataDir));
  const codes = await Promise.all(nodes.map(({ ended }) => ended));
  process.exit(codes.every((code) => code === 0) ? 0 : 1);
}

/** Restarts a killed node of an existing cluster, or adds a node. The settings apply only to this node and this run. */
export async function startClusterNode(id: number, options: ClusterOptions): Promise<void> {
  const path = join(options.dataDir, PLAN);
  if (!existsSync(path)) {
    throw new PlanFault(
      `there is no cluster in ${options.dataDir}; start one with "trunkline-broker cluster --data-dir ${options.dataDir}"`,
    );
  }
  const plan = planOf({ ...options, settings: new Map() });
  const args = nodeArguments(withSettings(plan, options.settings), id, options.dataDir);
  await formatNodes(plan, [id], options.dataDir);
  const node = startNode(id, args);
  say(`node ${id}: process ${node.pid}, ${addressOf(plan, id)}`);
  endWithSignals([node]);
  await node.ready;
  say(`ready ${addressOf(plan, id)}`);
  process.exit((await node.ended) === 0 ? 0 : 1);
}

/** Loads the plan in the data directory, or creates one. Options that conflict with the saved plan are rejected. */
function planOf({ nodes, basePort, dataDir, settings }: ClusterOptions): ClusterPlan {
  const path = join(dataDir, PLAN);
  const there = existsSync(path) ? parsePlan(readTextFileSync(path), path) : undefined;
  if (there !== undefined && nodes !== undefined && nodes !== there.voters) {
    throw new PlanFault(
      `the cluster in ${dataDir} has ${there.voters} nodes; use another --data-dir for a cluster of ${nodes}`,
    );
  }
  if (there !== undefined && basePort !== undefined && basePort !== there.basePort) {
    throw new PlanFault(
      `the cluster in ${dataDir} has base port ${there.basePort}, which cannot change; use another --data-dir for base port ${basePort}`,
    );
  }
  const merged = new Map([...Object.entries(there?.settings ?? {}), ...settings]);
  const plan = clusterPlan(
    nodes ?? there?.voters ?? DEFAULTS.nodes,
    basePort ?? there?.basePort ?? DEFAULTS.basePort,
    merged,
    there ?? { clusterId: nodeRandom.uuid(), formatted: [] },
  );
  // Validated before the plan is saved: a saved setting applies to every later start.
  readSettings({ configFile: undefined, settings: merged }, {});
  mkdirSync(resolve(dataDir), { recursive: true });
  keep(plan, dataDir);
  return plan;
}

function keep(plan: ClusterPlan, dataDir: string): void {
  writeFileSync(join(dataDir, PLAN), `${JSON.stringify(plan, null, 2)}\n`);
}

/** Formats the nodes that have no directory. A node is recorded in the plan only after its directory exists. */
async function formatNodes(plan: ClusterPlan, ids: readonly number[], dataDir: string): Promise<void> {
  const { clusterId } = plan;
  for (const id of ids) {
    const own = dataDirOf(id, dataDir);
    if (await isFormatted(own)) continue;
    await formatNode({ dataDir: own, clusterId, nodeId: id, join: !isFirstVoter(plan, id) });
  }
  const formatted = [...new Set([...plan.formatted, ...ids])].toSorted((left, right) => left - right);
  keep({ ...plan, formatted }, dataDir);
}

/** The first signal shuts all nodes down gracefully; a second one kills them. */
function endWithSignals(nodes: readonly NodeProcess[]): (signal: NodeJS.Signals) => void {
  let signals = 0;
  const end = (signal: NodeJS.Signals): void => {
    signals += 1;
    for (const node of nodes) node.end(signals > 1 ? 'SIGKILL' : signal);
  };
  process.on('SIGINT', () => end('SIGTERM'));
  process.on('SIGTERM', () => end('SIGTERM'));
  return end;
}

function tellEnd(id: number, how: number | NodeJS.Signals, dataDir: string): void {
  const quoted = /^[\w@%+=:,./-]+$/.test(dataDir) ? dataDir : `'${dataDir.replaceAll("'", `'\\''`)}'`;
  const back = how === 0 ? '' : `; restart it with: trunkline-broker cluster start-node ${id} --data-dir ${quoted}`;
  say(`node ${id} exited (${how})${back}`);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
