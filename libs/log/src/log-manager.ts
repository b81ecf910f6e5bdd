import { ApiError, asError, type Offset, type Timer } from '@trunkline/kernel';
import { type CleanStop, takeCleanMarker, writeCleanMarker } from './clean-marker.js';
import { DamagedCopies } from './damaged-copies.js';
import { DiskRoom } from './disk-room.js';
import type { LogConfig } from './log.js';
import { logFaultOf } from './log-fault.js';
import { IDENTITY_FILE, isBlank } from './log-files.js';
import {
  dirName,
  foreignDirectory,
  identityMismatch,
  isSamePartition,
  readIdentity,
  readOwnIdentity,
} from './log-identity.js';
import { DEFAULT_LOG_MANAGER_CONFIG, type LogManagerConfig } from './log-manager-config.js';
import type { LogIdentity, LogOptions, LogWorld } from './log-options.js';
import { PartitionLog } from './partition-log.js';
import { isThere, markIn, namesIn, type ReplicaMark, removeMark, writeMark } from './replica-marks.js';
import { deletedName, removeDeleted, removeOldStrays, strayName } from './strays.js';
import { TailBudget } from './tail-cache.js';
import { Turns } from './turns.js';
import { type KnownWatermark, readWatermarks, watermarkKey, writeWatermarks } from './watermark-file.js';
import { WriteProbe } from './write-probe.js';

export interface LogManagerOptions extends LogWorld, Pick<LogOptions, 'onLogFailed'> {
  /** The data directory. It is there, and the caller holds its lock. */
  readonly dir: string;
  readonly config?: Partial<LogManagerConfig>;
  /** Hears when the volume cannot even be asked for its room; left out: it is logged. */
  readonly onVolumeLost?: (reason: Error) => void;
}

/**
 * All logs of a data directory: opens them, deletes them, and makes the rounds (retention, recovery points, room on the
 * disk). One log's failure is that log's alone (C70).
 *
 * Not done here: the lock on the directory and `meta.properties`, which the broker takes first.
 */
export class LogManager {
  readonly damagedCopies: DamagedCopies;
  readonly #config: LogManagerConfig;
  readonly #logs = new Map<string, PartitionLog>();
  /** Logs that are here and could not be opened: what they lack, nobody knows. */
  readonly #damaged = new Set<string>();
  /** Logs that have failed in this process, so the last clean stop says nothing about their files. */
  readonly #unclean = new Set<string>();
  /** What is done to the directory of a name, one after the other: a topic may be made anew while the old one goes. */
  readonly #turns = new Turns();
  readonly #budget: TailBudget;
  readonly #timers = new Map<string, Timer>();
  readonly #background = new Set<Promise<unknown>>();
  readonly #room: DiskRoom;
  readonly #probe: WriteProbe;
  #closed = false;
  #failed: Error | undefined;

  private constructor(
    private readonly options: LogManagerOptions,
    /** How the last stop was; undefined: not clean, so every log is looked through. */
    readonly lastStop: CleanStop | undefined,
    private readonly watermarks: ReadonlyMap<string, Offset>,
  ) {
    this.#config = { ...DEFAULT_LOG_MANAGER_CONFIG, ...options.config };
    this.#budget = new TailBudget(this.#config.tailBudgetBytes);
    this.damagedCopies = new DamagedCopies(options);
    this.#probe = new WriteProbe(options.disk, options.dir);
    const { reserveBytes } = this.#config;
    this.#room = new DiskRoom({ ...options, reserveBytes, onLookDue: () => this.#inBackground(this.#watchSpace()) });
  }

  /** Takes the clean marker, and removes what deletions left behind. Opens no log yet. */
  static async open(options: LogManagerOptions): Promise<LogManager> {
    const { disk, dir } = options;
    const watermarks = await readWatermarks(disk, dir).catch((reason: unknown) => {
      options.logger.warn('watermarks of the last uptime cannot be read; leaders tell new ones', {
        dir,
        why: asError(reason).message,
      });
      return new Map<string, Offset>();
    });
    const manager = new LogManager(options, await takeCleanMarker(disk, dir), watermarks);
    await removeDeleted(options, dir);
    await manager.damagedCopies.load();
    await manager.#room.look();
    manager.#every('retention', manager.#config.retentionCheckMs, () => manager.#removeOld());
    manager.#every('checkpoint', manager.#config.checkpointMs, () => manager.checkpoint());
    manager.#every('space', manager.#config.spaceCheckMs, () => manager.#watchSpace());
    return manager;
  }

  /** The data directory. */
  get dir(): string {
    return this.options.dir;
  }
  /** Whether producers are refused because the volume is almost full. */
  get isFull(): boolean {
    return this.#room.isFull;
  }

  logs(): Iterable<PartitionLog> {
    return this.#logs.values();
  }

  /** Logs that are here, or are about to be. */
  get size(): number {
    return new Set([...[...this.#logs.keys()].map(foldCase), ...this.#turns.names]).size;
  }

  /** Whether a log has failed for a reason other than a shortage or damage, so that the disk cannot be trusted. */
  get hasFailed(): boolean {
    for (const { failed } of this.#logs.values())
      if (failed !== undefined && logFaultOf(failed) === undefined) return true;
    return false;
  }

  /** How far the last uptime knew a partition to be committed; undefined: it did not say. May be too low. */
  knownWatermark(identity: Pick<LogIdentity, 'topicId' | 'partition'>): Offset | undefined {
    return this.watermarks.get(watermarkKey(identity));
  }

  /** Notes for the next uptime how far partitions are committed, all of them at once. */
  async writeWatermarks(known: readonly KnownWatermark[]): Promise<void> {
    await writeWatermarks(this.options.disk, this.dir, known);
  }

  /** Whether a log that is here did not open. */
  get hasDamage(): boolean {
    return this.#damaged.size > 0;
  }

  /** Bytes that are left on the volume, and its size. */
  space(): Promise<{ readonly freeBytes: number; readonly totalBytes: number }> {
    return this.options.disk.space(this.dir);
  }

  /** Resolves if the directory accepts writes, and rejects with the disk's error if it does not. */
  async probeWrites(): Promise<void> {
    await this.#probe.run();
    await this.#room.look();
  }

  /**
   * The log of a partition: the one that is open, the one that is on disk, or a new one. A directory with data of
   * an earlier topic of that name is set aside, and never used. Rejects with ApiError KAFKA_STORAGE_ERROR if the log is
   * damaged or its directory holds anything else; other logs are not affected.
   *
   * A log that has failed with a shortage or damage is recovered from its files as after a crash, and the result is a new
   * object. That rejects with the disk's error as long as the directory accepts no writes.
   */
  async openLog(identity: LogIdentity, config: LogConfig): Promise<PartitionLog> {
    return this.#openOnce(identity, config, false);
  }

  /** As {@link openLog}, for a copy of a replica that is in another data directory. */
  async openFuture(identity: LogIdentity, config: LogConfig): Promise<PartitionLog> {
    return this.#openOnce(identity, config, true);
  }

  async #openOnce(identity: LogIdentity, config: LogConfig, isFuture: boolean): Promise<PartitionLog> {
    if (this.#closed) throw new ApiError('KAFKA_STORAGE_ERROR', `${this.dir} is closed`);
    if (this.#failed !== undefined) throw new ApiError('KAFKA_STORAGE_ERROR', `${this.dir} is offline`);
    const name = dirName(identity);
    const { topicId } = identity;
    return (
      this.#currentLog(name, topicId) ??
      (await this.#exclusively(name, async () => {
        const known = this.#currentLog(name, topicId);
        if (known !== undefined) return known;
        await this.#releaseFailed(name, topicId);
        const opening = this.#open(name, identity, config, isFuture);
        opening.then(
          () => this.#damaged.delete(name),
          () => this.#damaged.add(name),
        );
        return await opening;
      }))
    );
  }

  /** The open log, unless it has to be reopened. */
  #currentLog(name: string, topicId: string): PartitionLog | undefined {
    const log = this.#logOf(name, topicId);
    return logFaultOf(log?.failed) === undefined ? log : undefined;
  }

  async #releaseFailed(name: string, topicId: string): Promise<void> {
    const log = this.#logOf(name, topicId);
    if (log === undefined) return;
    await this.probeWrites();
    await log.releaseFiles();
    this.#unclean.add(name);
    this.#damaged.add(name); // No clean marker is left unless it opens again.
    this.#logs.delete(name);
  }

  /** The open log of that very topic; undefined: none, or one of another topic of the name. */
  #logOf(name: string, topicId: string): PartitionLog | undefined {
    const log = this.#logs.get(name);
    return log?.identity.topicId === topicId ? log : undefined;
  }

  /** What of the replica lies here; undefined: nothing. Rejects when the directory cannot be read. */
  async replicaAt(identity: LogIdentity): Promise<ReplicaMark | undefined> {
    const name = dirName(identity);
    const names = await namesIn(this.options.disk, `${this.dir}/${name}`);
    if (!names.includes(IDENTITY_FILE) || !isSamePartition(await this.#identityIn(name), identity)) return undefined;
    return markIn(names);
  }

  /** Marks the replica's directory, or takes the mark away; for good when it resolves. */
  async mark(identity: LogIdentity, mark: 'future' | 'replaced', isSet: boolean): Promise<void> {
    await (isSet ? writeMark : removeMark)(this.options.disk, `${this.dir}/${dirName(identity)}`, mark);
  }

  /** The disk below is not to be trusted any more: all logs fail, none is opened, and no clean marker is left. */
  fail(reason: Error): void {
    this.#failed ??= reason;
    for (const log of this.#logs.values()) log.fail(reason);
  }

  /** Sets a replica's data aside: it is another one's turn. Returns where it lies; nobody uses it there. */
  async leaveAside(identity: LogIdentity): Promise<string> {
    const name = dirName(identity);
    return await this.#exclusively(name, async () => {
      await this.#letGo(name, identity);
      return this.#setAside(identity, 'stray');
    });
  }

  /** Closes a damaged log and moves it to {@link damagedCopies}. Returns its new path; the next open creates an empty log. */
  async setAsideDamaged(identity: LogIdentity): Promise<string> {
    const name = dirName(identity);
    return await this.#exclusively(name, async () => {
      await this.#letGo(name, identity);
      this.#unclean.add(name);
      this.#damaged.add(name); // No clean marker is left if the rename fails.
      return this.damagedCopies.add(`${this.dir}/${name}`, identity);
    });
  }

  /**
   * Deletes a partition's data. Once it resolves, a crash will not bring it back; the files are removed soon after. A
   * directory of that name that holds anything else is left alone.
   */
  async deleteLog(identity: LogIdentity): Promise<void> {
    const name = dirName(identity);
    await this.#exclusively(name, async () => {
      await this.#letGo(name, identity);
      if (!(await this.#isDeletable(identity))) return;
      const { disk } = this.options;
      const gone = await this.#setAside(identity, 'deleted');
      this.#inBackground(disk.remove(gone));
    });
  }

  async #isDeletable(identity: LogIdentity): Promise<boolean> {
    const { disk } = this.options;
    const name = dirName(identity);
    const path = `${this.dir}/${name}`;
    if (!(await isThere(disk, path))) return false;
    const found = await this.#identityIn(name);
    return found === undefined ? disk.list(path).then(isBlank, () => false) : isSamePartition(found, identity);
  }

  async #letGo(name: string, { topicId }: LogIdentity): Promise<void> {
    const log = this.#logOf(name, topicId);
    if (log === undefined) return;
    this.#logs.delete(name);
    await log.abandon();
  }

  /**
   * Sets aside every log directory of a replica that `isKnown` does not know: its topic was deleted, or it was moved to
   * another node, and a crash was quicker. Returns their new names, which end in `-stray`. One that cannot be looked into or
   * renamed is logged and left as it is; rejects only when the data directory cannot be read.
   */
  async setAsideStrays(isKnown: (topicId: string, partition: number) => boolean): Promise<readonly string[]> {
    const strays: string[] = [];
    for (const name of await this.options.disk.list(this.dir)) {
      try {
        const stray = await this.#exclusively(name, () => this.#setAsideStray(name, isKnown));
        if (stray !== undefined) strays.push(stray);
      } catch (reason) {
        const dir = `${this.dir}/${name}`;
        this.options.logger.warn('whose data this is could not be found out', { dir, why: asError(reason).message });
      }
    }
    return strays;
  }

  /** In a turn of its own: the log may just open, since the replica came back to this node meanwhile. */
  async #setAsideStray(name: string, isKnown: (topicId: string, partition: number) => boolean) {
    const identity = this.#logs.has(name) ? undefined : await readOwnIdentity(this.options.disk, this.dir, name);
    if (identity === undefined || isKnown(identity.topicId, identity.partition)) return undefined;
    return this.#setAside(identity, 'stray');
  }

  /** A round of retention over all logs. Returns the number of segments that went. */
  async applyRetention(): Promise<number> {
    let removed = 0;
    await this.#forEach('retention', async (log) => {
      removed += await log.applyRetention(this.options.clock.nowMs());
    });
    return removed;
  }

  async #removeOld(): Promise<void> {
    await this.applyRetention();
    const { strayRetentionMs } = this.#config;
    if (strayRetentionMs < 0 || this.#failed !== undefined) return;
    await removeOldStrays(this.options, this.dir, strayRetentionMs);
  }

  /** Notes for every log how far it is on disk for good. */
  async checkpoint(): Promise<void> {
    await this.#forEach('checkpoint', (log) => log.checkpoint());
  }

  /** Closes all logs; when every one was opened and closed in order, leaves the clean marker, and only then. */
  async close(brokerEpoch = -1): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const timer of this.#timers.values()) timer.cancel();
    await Promise.all([...this.#background, this.#turns.settled()]);
    let isClean = this.#failed === undefined && this.#damaged.size === 0;
    const waiting = [...this.#logs.values()];
    const worker = async (): Promise<void> => {
      for (let log = waiting.pop(); log !== undefined; log = waiting.pop()) {
        await log.close().catch((reason: unknown) => this.#report('close', log!, reason));
        if (log.failed !== undefined) isClean = false;
      }
    };
    await Promise.all(Array.from({ length: this.#config.closedAtOnce }, worker));
    if (isClean) await writeCleanMarker(this.options.disk, this.dir, { brokerEpoch });
  }

  async #open(name: string, identity: LogIdentity, config: LogConfig, isFuture: boolean): Promise<PartitionLog> {
    const { disk, logger } = this.options;
    const wasThere = await isThere(disk, `${this.dir}/${name}`);
    const found = wasThere ? await this.#identityIn(name) : undefined;
    if (found !== undefined && !isSamePartition(found, identity)) {
      if (dirName(found) !== name) throw foreignDirectory(`${this.dir}/${name}`, identityMismatch(found, identity));
      const aside = await this.#setAside(found, 'stray');
      logger.warn('set aside the data of a deleted topic of the same name', { dir: aside, topicId: found.topicId });
    }
    if (isFuture) {
      await disk.makeDir(`${this.dir}/${name}`);
      await writeMark(disk, `${this.dir}/${name}`, 'future');
    } else if (wasThere && found === undefined) {
      await removeMark(disk, `${this.dir}/${name}`, 'future'); // Of a copy that a crash did not let begin.
    }
    const log = await PartitionLog.open({
      ...this.options,
      dir: `${this.dir}/${name}`,
      identity,
      config,
      clean: this.lastStop !== undefined && !this.#unclean.has(name),
      tailBudget: this.#budget,
      tailBytesMax: this.#config.tailBytesMax,
      room: this.#room,
    });
    this.#logs.set(name, log);
    this.#unclean.delete(name);
    return log;
  }

  #identityIn(name: string): Promise<LogIdentity | undefined> {
    return readIdentity(this.options.disk, `${this.dir}/${name}`);
  }

  /** Runs `task` after earlier work on the directory. Names that differ only in case may be the same directory. */
  #exclusively<T>(name: string, task: () => Promise<T>): Promise<T> {
    return this.#turns.run(foldCase(name), task);
  }

  async #setAside(identity: LogIdentity, as: 'stray' | 'deleted'): Promise<string> {
    const { disk, clock } = this.options;
    const name = dirName(identity);
    this.#damaged.delete(name);
    const aside = `${this.dir}/${as === 'stray' ? strayName(identity, clock.nowMs()) : deletedName(identity)}`;
    if (as === 'deleted') await disk.remove(aside); // Of a former try that did not come to its end.
    await disk.rename(`${this.dir}/${name}`, aside);
    await disk.syncDir(this.dir);
    return aside;
  }

  async #watchSpace(): Promise<void> {
    const { onVolumeLost } = this.options;
    await this.#room.look().catch((reason: unknown) => {
      if (onVolumeLost === undefined) throw reason;
      onVolumeLost(asError(reason));
    });
  }

  async #forEach(round: string, work: (log: PartitionLog) => Promise<unknown>): Promise<void> {
    for (const log of this.#logs.values()) {
      if (log.failed !== undefined) continue;
      await work(log).catch((reason: unknown) => this.#report(round, log, reason));
    }
  }

  #report(round: string, log: PartitionLog, reason: unknown): void {
    if (log.failed === undefined)
      this.options.logger.warn(`${round} failed`, { dir: log.dir, why: asError(reason).message });
  }

  /** Makes a round again and again; the next waits for the last. */
  #every(name: string, delayMs: number, round: () => Promise<unknown>): void {
    const again = (): void => {
      if (this.#closed) return;
      this.#timers.set(
        name,
        this.options.clock.after(delayMs, () => {
          this.#inBackground(round().finally(again));
        }),
      );
    };
    again();
  }

  #inBackground(work: Promise<unknown>): void {
    const settled = work.catch((reason: unknown) => {
      this.options.logger.warn('maintenance of the logs failed', { dir: this.dir, why: asError(reason).message });
    });
    this.#background.add(settled);
    void settled.finally(() => this.#background.delete(settled));
  }
}

function foldCase(name: string): string {
  return name.toLowerCase();
}
