import { fromUtf8, utf8, type Offset, type Uuid } from '@trunkline/kernel';
import {
  endOf,
  type HardState,
  type LogBatch,
  type LogShape,
  type RaftStorage,
  type SnapshotId,
  type SnapshotPiece,
  type StoredRaft,
  type Voter,
} from '@trunkline/broker-raft';
import type { SimRandom } from '@trunkline/test-support';

/** The state of the replicated state machine, as stored in a snapshot. */
export interface MachineState {
  readonly hash: number;
  readonly batches: number;
}

interface StoredSnapshot {
  readonly id: SnapshotId;
  readonly voters: readonly Voter[];
  readonly state: MachineState;
  readonly bytes: Uint8Array;
}

interface StoredBatch {
  readonly batch: LogBatch;
  durable: boolean;
}

/** One replica's disk. It distinguishes durable batches from those that are only in the page cache. */
export class RaftDisk {
  hard: HardState | undefined;
  log: StoredBatch[] = [];
  /** Durable batches that were lost to damage. A majority may have counted them before that. */
  damaged: LogBatch[] = [];
  startOffset = 0;
  snapshots: StoredSnapshot[] = [];
  /** Whether this disk reuses the directory ID of a wiped one, and that has not been detected yet. */
  reusesDirectoryId = false;
  installs = 0;
  truncations = 0;
  /** The factor by which operations are slowed down. */
  slowness = 1;
  /** The longest extra stall of a sync. It can exceed every timeout of the protocol. */
  stallUsMax = 0;
  /** A hook for the invariant checks. */
  onTruncated: (batches: readonly LogBatch[]) => void = () => {};

  constructor(readonly directoryId: Uuid) {}

  get endOffset(): number {
    const last = this.log.at(-1);
    return last === undefined ? this.startOffset : endOf(last.batch);
  }

  get durableEnd(): number {
    const last = this.log.findLast(({ durable }) => durable);
    return last === undefined ? this.startOffset : endOf(last.batch);
  }

  /** Whether this batch is, or was, durable here. A snapshot covers every batch below its end offset. */
  holds(batch: LogBatch): boolean {
    if (this.snapshots.some(({ id }) => id.endOffset >= endOf(batch))) return true;
    const matches = ({ baseOffset, epoch }: LogBatch): boolean =>
      baseOffset === batch.baseOffset && epoch === batch.epoch;
    return this.log.some((stored) => stored.durable && matches(stored.batch)) || this.damaged.some(matches);
  }

  /** Cuts the power. A random prefix of the unsynced batches survives. */
  crash(random: SimRandom): void {
    const firstLost = this.log.findIndex(({ durable }) => !durable);
    if (firstLost < 0) return;
    const stored = random.below(this.log.length - firstLost + 1);
    this.log = this.log.slice(0, firstLost + stored);
    for (const each of this.log) each.durable = true; // Recovery syncs the batches it finds before it reports them.
  }

  /**
   * Simulates unreadable durable batches at the end of the log, which recovery truncates. The replica then needs
   * repair.
   */
  damage(count: number): void {
    const lost = this.log.splice(Math.max(0, this.log.length - count));
    this.damaged.push(...lost.map(({ batch }) => batch));
    if (this.hard !== undefined) this.hard = { ...this.hard, needsRepair: true };
  }

  shape(): LogShape {
    const first = this.startOffset === 0 ? undefined : this.snapshots[0];
    const epochs = this.log.filter(({ batch }, at) => batch.epoch !== this.log[at - 1]?.batch.epoch);
    return {
      startOffset: this.startOffset as Offset,
      endOffset: this.endOffset as Offset,
      epochs: epochs.map(({ batch }) => ({ epoch: batch.epoch, startOffset: batch.baseOffset })),
      snapshots: this.snapshots.map(({ id }) => id),
      voters: [
        ...(first === undefined ? [] : [{ offset: (first.id.endOffset - 1) as Offset, voters: first.voters }]),
        ...this.log.flatMap(({ batch: { control, baseOffset } }) =>
          control?.kind === 'voters' ? [{ offset: baseOffset, voters: control.voters }] : [],
        ),
      ],
    };
  }

  putSnapshot(id: SnapshotId, voters: readonly Voter[], state: MachineState): void {
    if (this.snapshots.some((known) => known.id.endOffset >= id.endOffset)) return;
    this.snapshots.push({ id, voters, state, bytes: utf8(JSON.stringify({ id, voters, state })) });
  }

  startAt(id: SnapshotId): void {
    if (id.endOffset <= this.startOffset) return;
    this.startOffset = id.endOffset;
    this.log = this.log.filter(({ batch }) => batch.baseOffset >= id.endOffset);
    this.snapshots = this.snapshots.filter((known) => known.id.endOffset >= id.endOffset);
  }

  install(bytes: Uint8Array): readonly Voter[] | undefined {
    let found: Omit<StoredSnapshot, 'bytes'>;
    try {
      found = JSON.parse(fromUtf8(bytes)) as Omit<StoredSnapshot, 'bytes'>;
    } catch {
      return undefined;
    }
    this.installs += 1;
    this.startOffset = found.id.endOffset;
    this.log = [];
    this.snapshots = [{ ...found, bytes }];
    return found.voters;
  }
}

/** Waits for the duration of a disk operation. Never resolves if the process exits first. */
export type Pace = (act: string, usMax: number) => Promise<void>;

const READ_BATCHES_MAX = 20;

/** The Raft storage of one process, backed by a {@link RaftDisk}. */
export class RaftDiskStorage implements RaftStorage {
  #partial: { readonly id: SnapshotId; bytes: number[] } | undefined;

  constructor(
    private readonly disk: RaftDisk,
    private readonly pace: Pace,
  ) {}

  async open(): Promise<StoredRaft> {
    await this.pace('open', 5000);
    return { hardState: this.disk.hard, log: this.disk.shape() };
  }

  async writeHardState(state: HardState): Promise<void> {
    await this.pace('hard state', 3000);
    this.disk.hard = state;
  }

  async truncateTo(endOffset: Offset): Promise<void> {
    await this.pace('truncate', 2000);
    const removed = this.disk.log.filter(({ batch }) => batch.baseOffset >= endOffset);
    this.disk.log = this.disk.log.filter(({ batch }) => batch.baseOffset < endOffset);
    this.disk.truncations += 1;
    this.disk.onTruncated(removed.map(({ batch }) => batch));
  }

  async append(batches: readonly LogBatch[]): Promise<void> {
    await this.pace('append', 100);
    this.disk.log.push(...batches.map((batch) => ({ batch, durable: false })));
  }

  async sync(): Promise<void> {
    const written = [...this.disk.log];
    await this.pace('sync', 4000);
    for (const each of written) each.durable = true;
  }

  async read(from: Offset, until: Offset, bytesMax: number): Promise<readonly LogBatch[]> {
    const found: LogBatch[] = [];
    let sizeBytes = 0;
    for (const { batch } of this.disk.log) {
      if (endOf(batch) <= from) continue;
      sizeBytes += batch.bytes.byteLength;
      const isEnough = found.length > 0 && (sizeBytes > bytesMax || found.length >= READ_BATCHES_MAX);
      if (batch.baseOffset >= until || isEnough) break;
      found.push(batch);
    }
    return found;
  }

  async startAt(snapshot: SnapshotId): Promise<void> {
    await this.pace('start at', 3000);
    this.disk.startAt(snapshot);
  }

  async readSnapshot(id: SnapshotId, position: number, bytesMax: number): Promise<SnapshotPiece | undefined> {
    await this.pace('read snapshot', 1000);
    const found = this.disk.snapshots.find((known) => known.id.endOffset === id.endOffset);
    if (found === undefined || position > found.bytes.byteLength) return undefined;
    return { size: found.bytes.byteLength, bytes: found.bytes.slice(position, position + bytesMax) };
  }

  async writeSnapshotChunk(id: SnapshotId, position: number, bytes: Uint8Array): Promise<void> {
    await this.pace('snapshot chunk', 500);
    if (position === 0) this.#partial = { id, bytes: [] };
    if (this.#partial?.id.endOffset !== id.endOffset || this.#partial.bytes.length !== position) {
      throw new Error(`the chunk of snapshot ${id.endOffset} at position ${position} is out of sequence`);
    }
    this.#partial.bytes.push(...bytes);
  }

  async installSnapshot(id: SnapshotId): Promise<readonly Voter[] | undefined> {
    await this.pace('install snapshot', 5000);
    if (this.#partial?.id.endOffset !== id.endOffset) throw new Error(`snapshot ${id.endOffset} was not fetched`);
    return this.disk.install(Uint8Array.from(this.#partial.bytes));
  }

  async close(): Promise<void> {}
}
