import { type Clock, type Disk, type DiskFile, type Logger, sleep, systemCode } from '@trunkline/kernel';
import type { QuorumMetadataLog } from '@trunkline/broker-metadata';
import { METADATA_DIR } from './metadata-directory.js';
import { ForwardingDisk } from './forwarding-disk.js';

interface Dependencies {
  readonly quorum: QuorumMetadataLog | undefined;
}

const FULL_CODES: ReadonlySet<string | undefined> = new Set(['ENOSPC', 'EDQUOT']);
const RETRY_MS = 250;
const CLUSTER_WAIT_MS_MAX = 60_000;

/**
 * How long the metadata log of a node may wait for space. A single node has no other node to take over. The active
 * controller of a cluster must not hold up the others, and any other node must not stay in service long with outdated
 * metadata.
 */
export function spaceWaitLimitMs({ quorum }: Dependencies): number {
  if (quorum === undefined) return Number.POSITIVE_INFINITY;
  const { role, voters } = quorum.status;
  return role === 'leader' && voters.length > 1 ? 0 : CLUSTER_WAIT_MS_MAX;
}

/**
 * A disk on which the metadata log, which cannot be reopened, waits for space instead of failing. Repeating a write is
 * safe because it puts the same bytes at the same position. A failed sync is never repeated.
 */
export class SpaceRetryDisk extends ForwardingDisk {
  /** How long an operation may wait; called before each retry. The default lets a start on a full disk fail immediately. */
  waitLimitMs: () => number = () => 0;
  #waiting = 0;

  constructor(
    inner: Disk,
    private readonly clock: Clock,
    private readonly logger: Logger,
  ) {
    super(inner);
  }

  /** Whether an operation is waiting for space. */
  get isWaiting(): boolean {
    return this.#waiting > 0;
  }

  open(path: string): Promise<DiskFile> {
    return isMetadata(path) ? this.#openRetried(path) : this.inner.open(path);
  }
  override rename(from: string, to: string): Promise<void> {
    return isMetadata(to) ? this.#retried(() => this.inner.rename(from, to)) : this.inner.rename(from, to);
  }

  async #openRetried(path: string): Promise<DiskFile> {
    const file = await this.#retried(() => this.inner.open(path));
    return {
      write: (at, chunks) => this.#retried(() => file.write(at, chunks)),
      writeNow: (at, chunks) => file.writeNow(at, chunks),
      size: () => file.size(),
      read: (at, length) => file.read(at, length),
      truncate: (size) => file.truncate(size),
      sync: () => file.sync(),
      close: () => file.close(),
    };
  }

  async #retried<T>(operation: () => Promise<T>): Promise<T> {
    let sinceMs: number | undefined;
    try {
      for (;;) {
        try {
          return await operation();
        } catch (reason) {
          const nowMs = this.clock.monotonicMs();
          if (!FULL_CODES.has(systemCode(reason)) || nowMs - (sinceMs ?? nowMs) >= this.waitLimitMs()) throw reason;
          if (sinceMs === undefined) {
            sinceMs = nowMs;
            this.#waiting += 1;
            this.logger.error('the volume of the metadata log is full; metadata changes wait until there is space');
          }
        }
        await sleep(this.clock, RETRY_MS);
      }
    } finally {
      if (sinceMs !== undefined) this.#waiting -= 1;
    }
  }
}

function isMetadata(path: string): boolean {
  return path.includes(`/${METADATA_DIR}/`);
}
