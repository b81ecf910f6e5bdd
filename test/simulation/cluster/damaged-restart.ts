import { copyPartitionFiles, damageCopy, DAMAGES } from '../damaged-copies.js';
import { isSameBatch, type RawBatch, storedBatches } from '../segment-files.js';
import type { Simulator } from '../simulator.js';
import type { ClusterTopic } from './clients.js';
import type { ClusterNode } from './node.js';

const STEP_MS_MAX = 45_000;
const WRITES = 12;
/** Followers learn the high watermark within a fetch, and checkpoint it within 5 s. */
const CHECKPOINT_MS = 6_500;
const START_GAP_MS_MAX = 3_000;

export interface DamagedRestartOptions {
  readonly sim: Simulator;
  readonly nodes: readonly ClusterNode[];
  readonly topics: readonly ClusterTopic[];
  /** Starts sending records to a topic. */
  readonly write: (topic: ClusterTopic) => void;
  /** Describes what keeps the cluster from being healthy. Empty if every node serves and every ISR is full. */
  readonly healthProblems: () => readonly string[];
  /** Advances time until `pending` returns nothing. Rejects if that takes too long. */
  readonly waitFor: (what: string, pending: () => readonly string[]) => Promise<void>;
}

interface WatchedPartition {
  readonly topic: string;
  readonly index: number;
  readonly name: string;
  readonly replicas: readonly ClusterNode[];
}

/**
 * Stops all nodes, damages one copy of each partition, and starts the nodes in any order. The cluster must be healthy,
 * and must sync. Returns the violations.
 *
 * Without an operator, every replica must get back in sync, and hold every batch that was committed.
 */
export async function checkDamagedRestart(options: DamagedRestartOptions): Promise<readonly string[]> {
  const { sim, nodes, topics, write, healthProblems, waitFor } = options;
  const pick = <T>(all: readonly T[]): T => all[sim.random.below(all.length)]!;
  const partitions = watchedPartitions(nodes, topics);
  if (partitions.length === 0) return [];
  const victims = partitions.map(({ name, replicas }) => {
    const node = pick(replicas);
    return { name, node, earlier: copyPartitionFiles(node.disk, name) };
  });
  const isClean = sim.random.chance(40);
  const stale = sim.random.chance(40) ? pick(pick(partitions).replicas) : undefined;
  stale?.kill();
  for (let count = 0; count < WRITES; count++) {
    write(pick(topics));
    await sim.run(sim.random.below(stale === undefined ? 60 : 400));
  }
  // Beside a stale replica, only one copy is complete. The rule then holds if the damaged one can know of its loss.
  if (stale !== undefined && !isClean) await sim.run(2 * CHECKPOINT_MS);

  const committed = partitions.map(committedBatches);
  if (isClean) await sim.settle('the shutdown', Promise.all(nodes.map((node) => node.stop())), STEP_MS_MAX);
  else for (const node of nodes) node.crash();
  for (const { name, node, earlier } of victims) {
    const damage = pick(DAMAGES);
    await sim.settle('the damage', damageCopy(node.disk, name, damage, earlier), STEP_MS_MAX);
    sim.recordFault(`damaged copy after ${isClean ? 'a clean stop' : 'a crash'} of all nodes`, `${name} is ${damage} on ${node.name}`); // prettier-ignore
  }
  for (let stopped = nodes; stopped.length > 0; stopped = stopped.filter(({ shouldRun }) => !shouldRun)) {
    pick(stopped).start();
    await sim.run(sim.random.chance(50) ? 0 : sim.random.below(START_GAP_MS_MAX));
  }
  await waitFor('the restart with damaged copies', healthProblems);
  return partitions.flatMap((partition, at) => lostBatches(partition, committed[at]!));
}

function watchedPartitions(nodes: readonly ClusterNode[], topics: readonly ClusterTopic[]): WatchedPartition[] {
  const { image } = nodes[0]!.broker!.components.metadata;
  return topics.flatMap(({ name: topic }) =>
    image.topics
      .byName(topic)!
      .partitions.filter(({ replicas }) => replicas.length >= 3)
      .map(({ index, replicas }) => ({
        topic,
        index,
        name: `${topic}-${index}`,
        replicas: replicas.map((id) => nodes[id - 1]!),
      })),
  );
}

function committedBatches({ topic, index, name, replicas }: WatchedPartition): readonly RawBatch[] {
  const watermarkAt = ({ broker }: ClusterNode): number =>
    broker?.components.replicas.partition(topic, index)?.highWatermark ?? 0;
  const [furthest] = replicas.toSorted((a, b) => watermarkAt(b) - watermarkAt(a)) as [ClusterNode];
  return storedBatches(furthest.disk, name)
    .filter(({ baseOffset }) => baseOffset < watermarkAt(furthest))
    .map((batch) => ({ ...batch, bytes: batch.bytes.slice() }));
}

function lostBatches({ name, replicas }: WatchedPartition, committed: readonly RawBatch[]): readonly string[] {
  return replicas.flatMap((node) => {
    const stored = storedBatches(node.disk, name);
    const lost = committed.find((batch, at) => !isSameBatch(batch, stored[at]));
    return lost === undefined ? [] : [`${node.name} has lost the committed offset ${lost.baseOffset} of ${name}`];
  });
}
