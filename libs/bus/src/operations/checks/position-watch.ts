import type { LogGap, PartitionRange, PositionListener } from '../../core/engine.js';
import type { Checkpoint, CheckpointStore } from './checkpoint-store.js';

export interface PositionCheckpoint extends Checkpoint {
  /** Tells the topic from a deleted one of the same name. Checkpoints before format 26 lack it. */
  readonly topicId?: string | undefined;
}

interface Position {
  readonly channel: string;
  readonly partition: number;
  offset: number;
  topicId?: string | undefined;
  saved?: number | undefined;
  /** Where the member started without a stored position, until that is compared with the checkpoint. */
  resetTo: number | undefined;
}

export interface PositionWatchOptions {
  readonly group: string;
  readonly from: 'earliest' | 'latest';
  /** Absent for jobs, which are deleted once they are finished. A gap after their checkpoint is therefore not a loss. */
  readonly lost?: ((gap: LogGap) => void) | undefined;
}

/** The key of a position's checkpoint. */
export function positionKey(group: string, channel: string, partition: number): string {
  return `${group}/${channel}/${partition}`;
}

/** Keeps checkpoints of a member's positions, because a broker does not say whether a group is new or was forgotten. */
export class PositionWatch implements PositionListener {
  /** By channel and partition. */
  readonly #positions = new Map<string, Map<number, Position>>();

  constructor(
    private readonly store: CheckpointStore,
    private readonly options: PositionWatchOptions,
  ) {}

  started(channel: string, partition: number, offset: number, isStored: boolean, topicId?: string): void {
    const partitions = this.#positions.get(channel) ?? new Map<number, Position>();
    const position = partitions.get(partition) ?? { channel, partition, offset, resetTo: undefined };
    const isReset = !isStored && offset > 0 && (!partitions.has(partition) || offset !== position.offset);
    this.#positions.set(channel, partitions.set(partition, position));
    this.committed(channel, partition, offset, topicId);
    if (!isReset || this.options.lost === undefined) return;
    position.resetTo = offset;
    this.#compare(position).catch(() => {}); // `save` tries again, and reports a failure.
  }

  committed(channel: string, partition: number, offset: number, topicId: string | undefined): void {
    const position = this.#positions.get(channel)?.get(partition);
    if (position === undefined) return;
    if (position.topicId !== topicId) position.saved = undefined;
    position.offset = offset;
    position.topicId = topicId;
  }

  /** The offset at which the group resumes a partition if the server has lost its position. */
  async checkpointOf(channel: string, topicId: string, range: PartitionRange): Promise<number | undefined> {
    const versions: readonly PositionCheckpoint[] = await this.store.read(
      this.#keyOf({ channel, partition: range.partition }),
    );
    const offset = versions.findLast((checkpoint) => checkpoint.topicId === topicId)?.offset;
    // A subscriber resumes even below the start of the log, so that its reader reports the deleted events.
    return offset === undefined || this.options.lost !== undefined ? offset : Math.max(offset, range.start);
  }

  /** Forgets all other partitions, so that it does not overwrite the checkpoints of their new owners. */
  retain(assigned: readonly string[]): void {
    const names = new Set(assigned);
    for (const { channel, partition, resetTo } of this.#all())
      if (resetTo === undefined && !names.has(`${channel}/${partition}`))
        this.#positions.get(channel)?.delete(partition);
  }

  /** Stores the positions that have changed. */
  async save(): Promise<void> {
    const positions = this.#all();
    await Promise.all(positions.map((position) => this.#compare(position)));
    const changed = positions
      .filter(({ offset, saved }) => offset !== saved)
      .map((each) => [each, each.offset] as const);
    await this.store.write(changed.map(([each, offset]) => [this.#keyOf(each), { offset, topicId: each.topicId }]));
    for (const [position, offset] of changed) position.saved = offset;
  }

  async #compare(position: Position): Promise<void> {
    if (position.resetTo === undefined) return;
    const last = (await this.store.read(this.#keyOf(position))).at(-1)?.offset;
    const { channel, partition, resetTo: until }: Position = position;
    position.resetTo = undefined;
    if (last === undefined || until === undefined) return;
    // A log that ends before the checkpoint belongs to a re-created topic.
    const from = last > until && this.options.from === 'latest' ? 0 : last;
    if (from < until) this.options.lost?.({ channel, partition, from, until });
  }

  #all(): Position[] {
    return [...this.#positions.values()].flatMap((partitions) => [...partitions.values()]);
  }

  #keyOf({ channel, partition }: Pick<Position, 'channel' | 'partition'>): string {
    return positionKey(this.options.group, channel, partition);
  }
}
