import { ApiError, asError, type Offset, type Timer } from '@trunkline/kernel';
import { type CleanStop, takeCleanMarker, writeCleanMarker } from '../files/clean-marker.js';
import { DamagedCopies } from './damaged-copies.js';
import { DiskSpaceTracker } from './disk-space-tracker.js';
import type { LogConfig } from '../log.js';
import { logFaultOf } from '../log-fault.js';
import { IDENTITY_FILE, isBlank } from '../files/log-files.js';
import {
  dirName,
  foreignDirectory,
  identityMismatch,
  isSamePartition,
  readIdentity,
  readOwnIdentity,
} from '../files/log-identity.js';
import { DEFAULT_LOG_MANAGER_CONFIG, type LogManagerConfig } from './log-manager-config.js';
import type { LogIdentity, LogOptions, LogDependencies } from '../log-options.js';
import { PartitionLog } from '../partition/partition-log.js';
import { pathExists, markIn, listIfExists, type ReplicaMark, removeMark, writeMark } from '../files/replica-marks.js';
import { deletedName, removeDeleted, removeOldStrays, strayName } from './strays.js';
import { ReadAhead } from '../partition/read-ahead.js';
import { TailBudget } from '../partition/tail-cache.js';
import { KeptTails } from './kept-tails.js';
import { KeyedMutex } from './keyed-mutex.js';
import {
  type KnownWatermark,
  readWatermarks,
  type SavedOffsets,
  watermarkKey,
  WatermarkWriter,
} from '../files/watermark-file.js';
import { WriteProbe } from './write-probe.js';

export interface LogManagerOptions extends LogDependencies, Pick<LogOptions, 'onLogFailed'> {
  /** The data directory. It must exist, and the caller must hold its lock. */
  readonly dir: string;
  readonly config?: Partial<LogManagerConfig>;
  /** Called when the volume's free space cannot be queried. Default: the error is logged. */
  readonly onVolumeLost?: (reason: Error) => void;
}

/**
 * Manages the logs of one data directory: it opens and deletes them, and runs the periodic tasks (retention, recovery
 * points and disk space checks). A failure of one log does not affect the others.
 *
 * The broker locks the directory and checks `meta.properties` first.
 */
export class LogManager {
  readonly damagedCopies: DamagedCopies;
  readonly keptTails: KeptTails;
  readonly #config: LogManagerConfig;
  readonly #logs = new Map<string, PartitionLog>();
  /** Logs that exist but could not be opened, and may therefore have lost records. */
  readonly #damaged = new Set<string>();
  /** Logs that have failed in this process, so the last clean shutdown says nothing about their files. */
  readonly #unclean = new Set<string>();
  /** Serializes work on each directory name, because a topic may be recreated while the old one is being deleted. */
  readonly #mutex = new KeyedMutex();
  readonly #budget: TailBudget;
  readonly #readAhead: ReadAhead;
  readonly #timers = new Map<string, Timer>();
  readonly #background = new Set<Promise<unknown>>();
  readonly #diskSpace: DiskSpaceTracker;
  readonly #probe: WriteProbe;
  readonly #watermarkWriter: WatermarkWriter;
  readonly #recovered = new Set<string>();
  #closed = false;
  #failed: Error | undefined;

  private constructor(
    private readonly options: LogManagerOptions,
    /** The last clean shutdown. If it is undefined, the shutdown was unclean and every log is recovered. */
    readonly lastStop: CleanStop | undefined,
    /** Undefined if their checkpoint is unreadable. */
    private readonly watermarks: ReadonlyMap<string, SavedOffsets> | undefined,
  ) {
    this.#config = { ...DEFAULT_LOG_MANAGER_CONFIG, ...options.config };
    this.#budget = new TailBudget(this.#config.tailBudgetBytes);
    this.#readAhead = new ReadAhead(options.clock);
    this.damagedCopies = new DamagedCopies(options);
    this.#probe = new WriteProbe(options.disk, options.dir);
    this.#watermarkWriter = new WatermarkWriter(options.disk, options.dir, watermarks);
    const { reserveBytes } = this.#config;
    this.keptTails = new KeptTails(options, () => this.#diskSpace.freeBytes - reserveBytes);
    this.#diskSpace = new DiskSpaceTracker({
      ...options,
      reserveBytes,
      onRefreshDue: () => this.#inBackground(this.#checkSpace()),
    });
  }

  /** Consumes the clean-shutdown marker and completes interrupted deletions. It does not open any log. */
  static async open(options: LogManagerOptions): Promise<LogManager> {
    const { disk, dir } = options;
    const watermarks = await readWatermarks(disk, dir).catch((reason: unknown) => {
      options.logger.warn('cannot read the high watermark checkpoint; watermarks will be restored by replication', {
        dir,
        why: asError(reason).message,
      });
      return undefined;
    });
    const manager = new LogManager(options, await takeCleanMarker(disk, dir), watermarks);
    await removeDeleted(options, dir);
    await manager.damagedCopies.load();
    await manager.#diskSpace.refresh();
    manager.#schedule('retention', manager.#config.retentionCheckMs, () => manager.#removeExpired());
    manager.#schedule('checkpoint', manager.#config.checkpointMs, () => manager.checkpoint());
    manager.#schedule('space', manager.#config.spaceCheckMs, () => manager.#checkSpace());
    return manager;
  }

  /** The data directory. */
  get dir(): string {
    return this.options.dir;
  }
  /** Whether produce requests are rejected because the volume is almost full. */
  get isFull(): boolean {
    return this.#diskSpace.isFull;
  }
  /** The volume's space as of the latest check and the appends since. */
  get knownSpace(): Readonly<Pick<DiskSpaceTracker, 'isFull' | 'freeBytes' | 'totalBytes'>> {
    return this.#diskSpace;
  }

  logs(): Iterable<PartitionLog> {
    return this.#logs.values();
  }

  /** The number of logs that are open or being opened. */
  get size(): number {
    return new Set([...[...this.#logs.keys()].map(foldCase), ...this.#mutex.names]).size;
  }

  /** Whether a log has failed for a reason other than a shortage or damage, so that the disk cannot be trusted. */
  get hasFailed(): boolean {
    return this.#logs.values().some(({ failed }) => failed !== undefined && logFaultOf(failed) === undefined);
  }

  /** Whether a log was left by a process that did not shut down cleanly. */
  wasRecovered(identity: LogIdentity): boolean {
    return this.#recovered.has(dirName(identity));
  }

  /** The high watermark that the previous process checkpointed for a partition, if any. It may be too low. */
  knownWatermark(identity: Pick<LogIdentity, 'topicId' | 'partition'>): Offset | undefined {
    return this.watermarks?.get(watermarkKey(identity))?.highWatermark;
  }

  /** The log end that the previous process checkpointed for a partition, if any. It may be too low. */
  knownEnd(identity: Pick<LogIdentity, 'topicId' | 'partition'>): Offset | undefined {
    return this.watermarks?.get(watermarkKey(identity))?.endOffset;
  }

  /** The leader epoch of the record before {@link knownEnd}, if the checkpoint has it. */
  knownLastEpoch(identity: Pick<LogIdentity, 'topicId' | 'partition'>): number | undefined {
    return this.watermarks?.get(watermarkKey(identity))?.lastEpoch;
  }

  /** Checkpoints the high watermarks of all partitions for the next start. */
  async writeWatermarks(known: readonly KnownWatermark[]): Promise<void> {
    await this.#watermarkWriter.write(known);
  }

  /** Whether an existing log could not be opened. */
  get hasDamage(): boolean {
    return this.#damaged.size > 0;
  }

  /** Returns the free and total bytes of the volume. */
  space(): Promise<{ readonly freeBytes: number; readonly totalBytes: number }> {
    return this.options.disk.space(this.dir);
  }

  /** Resolves if the directory accepts writes, and rejects with the disk's error if it does not. */
  async probeWrites(): Promise<void> {
    await this.#probe.run();
    await this.#diskSpace.refresh();
  }

  /**
   * Returns the log of a partition, loading or creating it if it is not open. A directory that holds an earlier topic
   * of the same name is set aside and never used. Rejects with ApiError KAFKA_STORAGE_ERROR if the log is damaged or
   * its directory holds anything else; other logs are not affected.
   *
   * A log that has failed with a shortage or damage is recovered from its files as after a crash, and the result is a
   * new object. That recovery rejects with the disk's error as long as the directory accepts no writes.
   */
  async openLog(identity: LogIdentity, config: LogConfig): Promise<PartitionLog> {
    return this.#openOnce(identity, config, false);
  }

  /** Like {@link openLog}, but for the future copy of a replica that lives in another data directory. */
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

  /** The open log with this name and topic id, if there is one. */
  #logOf(name: string, topicId: string): PartitionLog | undefined {
    const log = this.#logs.get(name);
    return log?.identity.topicId === topicId ? log : undefined;
  }

  /** Returns the state of the replica's directory, or undefined if there is none. Rejects if it cannot be read. */
  async replicaAt(identity: LogIdentity): Promise<ReplicaMark | undefined> {
    const name = dirName(identity);
    const names = await listIfExists(this.options.disk, `${this.dir}/${name}`);
    if (!names.includes(IDENTITY_FILE) || !isSamePartition(await this.#identityIn(name), identity)) return undefined;
    return markIn(names);
  }

  /** Adds or removes a marker file in the replica's directory. Durable when it resolves. */
  async mark(identity: LogIdentity, mark: 'future' | 'replaced', isSet: boolean): Promise<void> {
    await (isSet ? writeMark : removeMark)(this.options.disk, `${this.dir}/${dirName(identity)}`, mark);
  }

  /**
   * Takes the directory offline after a disk failure: all logs fail, none can be opened, and no clean-shutdown marker
   * is written.
   */
  fail(reason: Error): void {
    this.#failed ??= reason;
    for (const log of this.#logs.values()) log.fail(reason);
  }

  /** Sets a replica aside as a stray because another copy replaces it. Returns its new path. */
  async leaveAside(identity: LogIdentity): Promise<string> {
    const name = dirName(identity);
    return await this.#exclusively(name, async () => {
      await this.#abandonLog(name, identity);
      return this.#setAside(identity, 'stray');
    });
  }

  /** Closes a damaged log and moves it to {@link damagedCopies}. Returns its new path; the next open creates an empty log. */
  async setAsideDamaged(identity: LogIdentity): Promise<string> {
    const name = dirName(identity);
    return await this.#exclusively(name, async () => {
      await this.#abandonLog(name, identity);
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
      await this.#abandonLog(name, identity);
      if (!(await this.#isDeletable(identity))) return;
      const { disk } = this.options;
      const deletedPath = await this.#setAside(identity, 'deleted');
      this.#inBackground(disk.remove(deletedPath));
    });
  }

  async #isDeletable(identity: LogIdentity): Promise<boolean> {
    const { disk } = this.options;
    const name = dirName(identity);
    const path = `${this.dir}/${name}`;
    if (!(await pathExists(disk, path))) return false;
    const found = await this.#identityIn(name);
    return found === undefined ? disk.list(path).then(isBlank, () => false) : isSamePartition(found, identity);
  }

  async #abandonLog(name: string, { topicId }: LogIdentity): Promise<void> {
    const log = this.#logOf(name, topicId);
    if (log === undefined) return;
    this.#logs.delete(name);
    await log.abandon();
  }

  /**
   * Sets aside the directory of every replica for which `isKnown` returns false: its topic was deleted or it was
   * reassigned, and a crash prevented the cleanup. Returns the new paths, which end in `-stray`. A directory that
   * cannot be read or renamed is logged and left unchanged. Rejects only if the data directory cannot be read.
   *
   * The directories of `unopened` are skipped, because they are checked when their logs are opened.
   */
  async setAsideStrays(
    isKnown: (topicId: string, partition: number) => boolean,
    unopened: readonly LogIdentity[] = [],
  ): Promise<readonly string[]> {
    const strays: string[] = [];
    const skipped = new Set(unopened.map(dirName));
    for (const name of await this.options.disk.list(this.dir)) {
      if (skipped.has(name)) continue;
      try {
        const stray = await this.#exclusively(name, () => this.#setAsideStray(name, isKnown));
        if (stray !== undefined) strays.push(stray);
      } catch (reason) {
        const dir = `${this.dir}/${name}`;
        this.options.logger.warn('cannot identify the partition in a log directory', {
          dir,
          why: asError(reason).message,
        });
      }
    }
    return strays;
  }

  /** Must run under the directory's mutex, because the replica may have been reassigned here and be opening now. */
  async #setAsideStray(name: string, isKnown: (topicId: string, partition: number) => boolean) {
    const identity = this.#logs.has(name) ? undefined : await readOwnIdentity(this.options.disk, this.dir, name);
    if (identity === undefined || isKnown(identity.topicId, identity.partition)) return undefined;
    return this.#setAside(identity, 'stray');
  }

  /** Applies retention to all logs. Returns the number of segments removed. */
  async applyRetention(): Promise<number> {
    let removed = 0;
    await this.#forEach('retention', async (log) => {
      removed += await log.applyRetention(this.options.clock.nowMs());
    });
    return removed;
  }

  async #removeExpired(): Promise<void> {
    await this.applyRetention();
    const { strayRetentionMs } = this.#config;
    if (strayRetentionMs < 0 || this.#failed !== undefined) return;
    await removeOldStrays(this.options, this.dir, strayRetentionMs);
  }

  /** Advances the recovery point of every log. */
  async checkpoint(): Promise<void> {
    await this.#forEach('checkpoint', (log) => log.checkpoint());
  }

  /**
   * Closes all logs. Writes the clean-shutdown marker only if every log was opened and closed without an error. With
   * `hasUnopenedLogs`, the previous shutdown must have been clean too, because those logs are still as it left them.
   */
  async close(brokerEpoch = -1, hasUnopenedLogs = false): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const timer of this.#timers.values()) timer.cancel();
    await Promise.all([...this.#background, this.#mutex.settled()]);
    const isRecovered = !hasUnopenedLogs || this.lastStop !== undefined;
    let isClean = isRecovered && this.#failed === undefined && this.#damaged.size === 0;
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
    const existed = await pathExists(disk, `${this.dir}/${name}`);
    const found = existed ? await this.#identityIn(name) : undefined;
    if (found !== undefined && !isSamePartition(found, identity)) {
      if (dirName(found) !== name) throw foreignDirectory(`${this.dir}/${name}`, identityMismatch(found, identity));
      const newPath = await this.#setAside(found, 'stray');
      logger.warn('set aside the data of a deleted topic of the same name', { dir: newPath, topicId: found.topicId });
    }
    if (isFuture) {
      await disk.makeDir(`${this.dir}/${name}`);
      await writeMark(disk, `${this.dir}/${name}`, 'future');
    } else if (existed && found === undefined) {
      await removeMark(disk, `${this.dir}/${name}`, 'future'); // Left by a crash before the copy started.
    }
    const log = await PartitionLog.open({
      ...this.options,
      dir: `${this.dir}/${name}`,
      identity,
      config,
      clean: this.lastStop !== undefined && !this.#unclean.has(name),
      tailBudget: this.#budget,
      readAhead: this.#readAhead,
      tailBytesMax: this.#config.tailBytesMax,
      room: this.#diskSpace,
    });
    this.#logs.set(name, log);
    this.#unclean.delete(name);
    if (existed && this.lastStop === undefined) this.#recovered.add(name);
    else this.#recovered.delete(name);
    return log;
  }

  #identityIn(name: string): Promise<LogIdentity | undefined> {
    return readIdentity(this.options.disk, `${this.dir}/${name}`);
  }

  /** Runs `task` after earlier work on the directory. Names that differ only in case may be the same directory. */
  #exclusively<T>(name: string, task: () => Promise<T>): Promise<T> {
    return this.#mutex.run(foldCase(name), task);
  }

  async #setAside(identity: LogIdentity, as: 'stray' | 'deleted'): Promise<string> {
    const { disk, clock } = this.options;
    const name = dirName(identity);
    this.#damaged.delete(name);
    const newPath = `${this.dir}/${as === 'stray' ? strayName(identity, clock.nowMs()) : deletedName(identity)}`;
    if (as === 'deleted') await disk.remove(newPath); // Left by an interrupted earlier attempt.
    await disk.rename(`${this.dir}/${name}`, newPath);
    await disk.syncDir(this.dir);
    return newPath;
  }

  async #checkSpace(): Promise<void> {
    const { onVolumeLost } = this.options;
    await this.#diskSpace.refresh().catch((reason: unknown) => {
      if (onVolumeLost === undefined) throw reason;
      onVolumeLost(asError(reason));
    });
  }

  async #forEach(task: string, work: (log: PartitionLog) => Promise<unknown>): Promise<void> {
    for (const log of this.#logs.values()) {
      if (log.failed !== undefined) continue;
      await work(log).catch((reason: unknown) => this.#report(task, log, reason));
    }
  }

  #report(task: string, log: PartitionLog, reason: unknown): void {
    if (log.failed === undefined)
      this.options.logger.warn(`${task} failed`, { dir: log.dir, why: asError(reason).message });
  }

  /** Runs a task periodically. The delay starts when the previous run has finished. */
  #schedule(name: string, delayMs: number, task: () => Promise<unknown>): void {
    const scheduleNext = (): void => {
      if (this.#closed) return;
      this.#timers.set(
        name,
        this.options.clock.after(delayMs, () => {
          this.#inBackground(task().finally(scheduleNext));
        }),
      );
    };
    scheduleNext();
  }

  #inBackground(work: Promise<unknown>): void {
    const settled = work.catch((reason: unknown) => {
      this.options.logger.warn('log maintenance failed', { dir: this.dir, why: asError(reason).message });
    });
    this.#background.add(settled);
    void settled.finally(() => this.#background.delete(settled));
  }
}

function foldCase(name: string): string {
  return name.toLowerCase();
}
