import { type Admin, type LogDir, type TopicPartition, nameOfPartition } from '@trunkline/kafka-client';
import { formatBytes } from '../core/bytes.js';
import { CliError } from '../core/errors.js';
import { type PlannedMove, addedReplicas } from './moves.js';

const RESPONSE_TIMEOUT_MS = 5_000;

/** What each broker reports about its own log directories. */
export class Disks {
  readonly #sizes = new Map<number, ReadonlyMap<string, number>>();

  private constructor(private readonly dirs: ReadonlyMap<number, readonly LogDir[]>) {
    for (const [nodeId, ofNode] of dirs) {
      const replicas = ofNode.flatMap((dir) => dir.replicas).filter(({ isFuture }) => !isFuture);
      this.#sizes.set(nodeId, new Map(replicas.map((replica) => [nameOfPartition(replica), replica.sizeBytes])));
    }
  }

  /** Requests the directories of each broker. One that does not respond is treated as having none. */
  static async read(admin: Admin, nodeIds: readonly number[], partitions?: readonly TopicPartition[]): Promise<Disks> {
    const options = { timeoutMs: RESPONSE_TIMEOUT_MS, ...(partitions !== undefined && { partitions }) };
    const responses = await Promise.allSettled(
      nodeIds.map(async (id) => [id, (await admin.cluster.describeLogDirs([id], options)).value(id)] as const),
    );
    const found = responses.flatMap((response) => (response.status === 'fulfilled' ? [response.value] : []));
    return new Disks(new Map(found.map(([id, dirs]) => [id, dirs.filter(({ error }) => error === undefined)])));
  }

  responded(nodeId: number): boolean {
    return this.dirs.has(nodeId);
  }

  /** The topics with a replica on one broker, or on any. The login needs no rights on them. */
  topics(nodeId?: number): string[] {
    const dirs = nodeId === undefined ? [...this.dirs.values()].flat() : (this.dirs.get(nodeId) ?? []);
    return [...new Set(dirs.flatMap(({ replicas }) => replicas.map(({ topic }) => topic)))];
  }

  /** Undefined unless the broker has the replica in a working directory. */
  replicaBytes(nodeId: number, partition: TopicPartition): number | undefined {
    return this.#sizes.get(nodeId)?.get(nameOfPartition(partition));
  }

  /** Whether every directory of the broker accepts no new replicas. */
  isCordoned(nodeId: number): boolean {
    const dirs = this.dirs.get(nodeId) ?? [];
    return dirs.length > 0 && dirs.every(({ isCordoned }) => isCordoned);
  }

  /** The bytes that the moves still have to copy, to one broker or to all. */
  bytesToCopy(moves: readonly PlannedMove[], nodeId?: number): number {
    let total = 0;
    for (const move of moves) {
      const size = Math.max(...move.from.map((id) => this.replicaBytes(id, move) ?? 0));
      for (const id of addedReplicas(move)) {
        if (id === (nodeId ?? id)) total += Math.max(0, size - (this.replicaBytes(id, move) ?? 0));
      }
    }
    return total;
  }

  /** Throws CliError if the moves would fill the disks of a broker. */
  requireSpace(moves: readonly PlannedMove[]): void {
    for (const [nodeId, dirs] of this.dirs) {
      const free = dirs.reduce((sum, { usableBytes = Number.POSITIVE_INFINITY }) => sum + usableBytes, 0);
      const needed = this.bytesToCopy(moves, nodeId);
      if (needed <= free) continue;
      const problem = `node ${nodeId} would receive ${formatBytes(needed)}, but has ${formatBytes(free)} free`;
      throw new CliError(`${problem}; free some space or add a broker`);
    }
  }
}
