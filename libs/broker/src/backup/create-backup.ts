import { ApiError, ZERO_UUID } from '@trunkline/kernel';
import { BackupError } from './backup-error.js';
import { forEachLimited } from './for-each-limited.js';
import { withLock } from './location-lock.js';
import { type CopyContext, LogCopy } from './log-copy.js';
import { type BackupSummary, type Chunk, type Manifest, chunksOf, summaryOf } from './manifest.js';
import type { BackupDependencies, BackupSource, Cut, LogRange, OperationOptions } from './ports.js';
import { backupIds, chunkKey, intactManifests, listKeys, writeManifest } from './repository.js';
import { requireSameOrigin } from './same-origin.js';

export interface BackupOptions extends OperationOptions {
  /** Copies everything again, which also replaces damaged chunks. Default: only what the location lacks. */
  readonly full?: boolean;
  /** Estimates the bytes to copy, and writes nothing. */
  readonly dryRun?: boolean;
}

export interface BackupResult extends BackupSummary {
  /** The bytes that this run has written to the location. */
  readonly copiedBytes: number;
}

/** The errors of a read whose records, topic, leader or session no longer exist. A later cut does not need them. */
const OUTDATED_CUT_CODES: ReadonlySet<string> = new Set([
  'OFFSET_OUT_OF_RANGE',
  'NOT_LEADER_OR_FOLLOWER',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'FETCH_SESSION_ID_NOT_FOUND',
]);
const CUTS_MAX = 20;

/** Copies a running broker or cluster. The backup exists only once this resolves, and earlier backups are never changed. */
export async function createBackup(
  deps: BackupDependencies,
  source: BackupSource,
  options: BackupOptions = {},
): Promise<BackupResult> {
  if (options.dryRun === true) {
    const run = await BackupRun.open(deps, source, options, await listKeys(deps.store));
    return run.estimate();
  }
  return withLock(deps, 'backup', async ({ keys, assertHeld }) => {
    const run = await BackupRun.open(deps, source, options, keys);
    let id = nextId(keys);
    let manifest: Manifest;
    // A restore takes the highest id. So a backup that another has overtaken catches up with a later cut.
    for (;;) {
      manifest = await run.copy();
      const stored = await listKeys(deps.store);
      const lost = chunksOf(manifest).find((chunk) => !stored.has(chunkKey(chunk)));
      if (lost !== undefined) throw new BackupError(`${chunkKey(lost)} was deleted during the backup; run it again`);
      const freeId = nextId(stored);
      if (freeId === id) break;
      id = freeId;
    }
    assertHeld();
    options.signal?.throwIfAborted();
    await writeManifest(deps, id, manifest);
    return { ...summaryOf(id, manifest), copiedBytes: run.copiedBytes };
  });
}

class BackupRun {
  copiedBytes = 0;
  #readBytes = 0;
  #latestCut: Cut | undefined;
  readonly #copies = new Map<string, LogCopy>();
  /** The keys of the chunks that need not be written. */
  readonly #stored: Set<string>;

  private constructor(
    private readonly deps: BackupDependencies,
    private readonly source: BackupSource,
    private readonly options: BackupOptions,
    private readonly keys: ReadonlySet<string>,
    private readonly previous: Manifest | undefined,
  ) {
    this.#stored = new Set(options.full === true ? [] : keys);
    for (const log of previous?.logs ?? []) {
      const isStored = log.chunks.every((chunk) => this.#stored.has(chunkKey(chunk)));
      if (isStored) this.#copies.set(keyOf(log), new LogCopy(log.chunks, log.startOffset));
    }
  }

  static async open(
    deps: BackupDependencies,
    source: BackupSource,
    options: BackupOptions,
    keys: ReadonlySet<string>,
  ): Promise<BackupRun> {
    const { value: latest } = await intactManifests(deps, keys).next();
    return new BackupRun(deps, source, options, keys, latest);
  }

  async estimate(): Promise<BackupResult> {
    const cut = await this.#cut();
    const { timestampMs, clusterId, nodeId, logs } = cut;
    const bytes = logs.reduce((sum, { sizeBytes }) => sum + sizeBytes, cut.metadata.byteLength);
    const copiedBytes = this.#missingBytes(cut);
    return { id: nextId(this.keys), timestampMs, clusterId, nodeId, partitions: logs.length, bytes, copiedBytes };
  }

  /**
   * Takes cuts until it has all of one. A later cut needs only the records that were appended meanwhile, so it is much
   * less likely to lose one to retention.
   */
  async copy(): Promise<Manifest> {
    let missed: readonly string[] = [];
    for (let count = 0; count < CUTS_MAX; count += 1) {
      const cut = await this.#cut();
      missed = await this.#copyLogs(cut);
      if (missed.length > 0) continue;
      const { clusterId, nodeId, timestampMs, metadataEndOffset } = cut;
      const logs = cut.logs.map((log) => {
        const { topic, topicId, partition, startOffset, endOffset, segmentBytes } = log;
        return { topic, topicId, partition, startOffset, endOffset, segmentBytes, chunks: this.#copyOf(log).chunks };
      });
      return { clusterId, nodeId, timestampMs, metadataEndOffset, metadata: await this.#save(cut.metadata), logs };
    }
    const why = `in ${CUTS_MAX} attempts, records were deleted or moved before they could be copied, most recently in ${missed[0]}`;
    throw new BackupError(`${why}; check that topic's retention and leader, or use a faster location`);
  }

  async #cut(): Promise<Cut> {
    const earlier = this.#latestCut;
    const cut = await this.source.cut(earlier?.backupSessionId ?? ZERO_UUID);
    if (earlier !== undefined && earlier.clusterId !== cut.clusterId) {
      throw new BackupError(`cluster ${earlier.clusterId} was replaced by cluster ${cut.clusterId} during the backup`);
    }
    if (this.previous !== undefined) await requireSameOrigin(this.deps, this.keys, this.previous, cut);
    this.#latestCut = cut;
    return cut;
  }

  /** Describes the logs whose range in the cut no longer exists. */
  async #copyLogs(cut: Cut): Promise<readonly string[]> {
    const { onProgress, signal } = this.options;
    const { backupSessionId } = cut;
    const estimate = this.#readBytes + this.#missingBytes(cut);
    const context: CopyContext = {
      sessionId: backupSessionId,
      crc32c: this.deps.crc32c,
      read: ({ topicId, partition, endOffset: untilOffset }, fromOffset, maxBytes) => {
        signal?.throwIfAborted();
        return this.source.read({ backupSessionId, topicId, partition, fromOffset, untilOffset, maxBytes });
      },
      save: async (bytes) => {
        const chunk = await this.#save(bytes);
        const done = (this.#readBytes += chunk.bytes);
        onProgress?.({ phase: 'copying', done, total: Math.max(done, estimate), unit: 'bytes' });
        return chunk;
      },
    };
    const missed: string[] = [];
    await forEachLimited(cut.logs, async (log) => {
      try {
        await this.#copyOf(log).extendTo(log, context);
      } catch (reason) {
        if (!(reason instanceof ApiError)) throw reason;
        const name = `${log.topic}-${log.partition}`;
        if (!OUTDATED_CUT_CODES.has(reason.code)) {
          throw new BackupError(`cannot read ${name}: ${reason.message}`, { cause: reason });
        }
        missed.push(`${name} (${reason.message})`);
      }
    });
    return missed;
  }

  async #save(bytes: Uint8Array): Promise<Chunk> {
    const chunk = { sha256: await this.deps.sha256(bytes), bytes: bytes.byteLength };
    const key = chunkKey(chunk);
    if (this.#stored.has(key)) return chunk;
    await this.deps.store.put(key, bytes, chunk.sha256);
    this.#stored.add(key);
    this.copiedBytes += chunk.bytes;
    return chunk;
  }

  #missingBytes({ logs }: Cut): number {
    return logs.reduce((sum, log) => sum + this.#copyOf(log).missingBytes(log), 0);
  }

  #copyOf(log: LogRange): LogCopy {
    return this.#copies.getOrInsertComputed(keyOf(log), () => new LogCopy([], 0));
  }
}

function nextId(keys: Iterable<string>): number {
  return (backupIds(keys).at(-1) ?? 0) + 1;
}

function keyOf({ topicId, partition }: Pick<LogRange, 'topicId' | 'partition'>): string {
  return `${topicId} ${partition}`;
}
