import { untraced } from '@trunkline/platform';
import type { Redis } from 'ioredis';
import type { Connection } from '../connection/connection.js';
import { asTrunklineError } from '../errors.js';
import type { Keys } from '../keys.js';
import type { RedisSettings } from '../options.js';
import { AnnouncedChannels } from './announced-channels.js';
import type { ChannelIndex, ScannedNames } from './channel-index.js';

/** One step of a scan. It blocks Redis for a few milliseconds. */
const SCAN_COUNT = 5_000;
const SCAN_INTERVAL_MS = 3_600_000;

interface Scan extends ScannedNames {
  readonly isComplete: boolean;
}

/**
 * Lists the names of all channels, at a cost that does not grow with the keys of other programs. A database that one
 * `SCAN` covers is scanned each time, which is exact. A larger one is listed from the index, and scanned only rarely.
 */
export class ChannelLister {
  readonly #announced: AnnouncedChannels;
  #isSmall = true;
  /** It replaces the index for a user who may not write that. */
  #lastScan: ScannedNames = { names: [], scannedAtMs: 0 };
  #isScanDue = false;
  #updating: Promise<void> | undefined;

  constructor(
    private readonly connection: Connection,
    private readonly keys: Keys,
    private readonly settings: Pick<RedisSettings, 'clock' | 'where'>,
    private readonly index: ChannelIndex,
  ) {
    this.#announced = new AnnouncedChannels(connection, keys);
  }

  /** The result may include channels that were deleted. With `isExact`, it scans a database of any size. */
  async names(isExact = false): Promise<readonly string[]> {
    const scanning = isExact || this.#isSmall ? this.#scan(isExact ? Infinity : 1) : undefined;
    const [stored, scan] = await Promise.all([this.index.read(), scanning]);
    if (scan?.isComplete === true) {
      // Even a small database needs the index, because it may outgrow one step at any time.
      const indexed = new Set(stored.names);
      if (this.#isOld(stored) || scan.names.some((name) => !indexed.has(name))) this.index.saveScan(scan);
      return scan.names;
    }
    this.#isSmall = false;
    await (this.#updating ??= this.#scanIfDue(stored).finally(() => (this.#updating = undefined)));
    return [...this.#known(stored)];
  }

  async #scanIfDue(stored: ScannedNames): Promise<void> {
    this.#isScanDue ||= this.#isOld(stored) && this.#isOld(this.#lastScan);
    // Only a scan also finds the auxiliary channels, by which a tool distinguishes a call from a topic.
    this.#isScanDue ||= await this.#announced.hasUnknown(this.#known(stored));
    if (!this.#isScanDue) return;
    this.#lastScan = await this.#scan(Infinity);
    this.#isScanDue = false;
    this.index.saveScan(this.#lastScan);
  }

  #known(stored: ScannedNames): ReadonlySet<string> {
    return new Set([...stored.names, ...this.#lastScan.names]);
  }

  /** A scan by a process whose clock is far ahead must not postpone the next one. */
  #isOld({ scannedAtMs }: ScannedNames): boolean {
    return scannedAtMs === 0 || Math.abs(this.settings.clock.nowMs() - scannedAtMs) >= SCAN_INTERVAL_MS;
  }

  async #scan(maxSteps: number): Promise<Scan> {
    const scannedAtMs = this.settings.clock.nowMs();
    const pattern = this.keys.config('*');
    const [before, after] = pattern.split('*') as [string, string];
    const names = new Set<string>();
    const scanNode = async (node: Redis): Promise<boolean> => {
      for (let step = 0, cursor = '0'; step < maxSteps; step++) {
        const [next, keys] = await untraced(() => node.scan(cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT));
        for (const key of keys) names.add(key.slice(before.length, -after.length));
        if (next === '0') return true;
        cursor = next;
      }
      return false;
    };
    const { client } = this.connection;
    try {
      const completed = await Promise.all(('nodes' in client ? client.nodes('master') : [client]).map(scanNode));
      return { names: [...names], scannedAtMs, isComplete: completed.every(Boolean) };
    } catch (reason) {
      throw asTrunklineError(reason, this.settings.where);
    }
  }
}
