import type { LogGap, PositionListener } from '../../core/engine.js';
import type { CheckpointStore } from './checkpoint-store.js';

interface Position {
  readonly channel: string;
  readonly partition: number;
  offset: number;
  saved?: number;
  /** Where the member started without a stored position, until that is compared with the checkpoint. */
  resetTo: number | undefined;
}

export interface PositionWatchOptions {
  readonly group: string;
  readonly from: 'earliest' | 'latest';
  readonly lost: (gap: LogGap) => void;
}

/** Keeps checkpoints of a member's positions, because a broker does not say whether a group is new or was forgotten. */
export class PositionWatch implements PositionListener {
  /** By channel and partition. */
  readonly #positions = new Map<string, Map<number, Position>>();

  constructor(
    private readonly store: CheckpointStore,
    private readonly options: PositionWatchOptions,
  ) {}

  started(channel: string, partition: number, offset: number, isStored: boolean): void {
    const partitions = this.#positions.get(channel) ?? new Map<number, Position>();
    const position = partitions.get(partition) ?? { channel, partition, offset, resetTo: undefined };
    const isReset = !isStored && offset > 0 && (!partitions.has(partition) || offset !== position.offset);
    this.#positions.set(channel, partitions.set(partition, position));
    position.offset = offset;
    if (!isReset) return;
    position.resetTo = offset;
    this.#compare(position).catch(() => {}); // `save` tries again, and reports a failure.
  }

  moved(channel: string, partition: number, offset: number): void {
    const position = this.#positions.get(channel)?.get(partition);
    if (position !== undefined) position.offset = offset;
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
    await this.store.write(changed.map(([position, offset]) => [this.#keyOf(position), { offset }]));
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
    if (from < until) this.options.lost({ channel, partition, from, until });
  }

  #all(): Position[] {
    return [...this.#positions.values()].flatMap((partitions) => [...partitions.values()]);
  }

  #keyOf({ channel, partition }: Position): string {
    return `${this.options.group}/${channel}/${partition}`;
  }
}
