import { type GroupLimits, LIMIT_NAMES, type LimitRecord, limitKey, withLimit } from '../core/options/group-limits.js';
import { type LogPosition, isNewer } from '../core/messages/log-position.js';

/** The number of records remembered. The oldest is dropped first. */
const RECORDS_MAX = 30_000;

/** The latest record of each limit of each group. */
export class StoredLimits {
  readonly #records = new Map<string, LimitRecord & LogPosition>();

  /** Returns false if it already has a newer record: stored ones are read while new ones arrive. */
  add(record: LimitRecord, position: LogPosition): boolean {
    const key = limitKey(record.group, record.name);
    if (!isNewer(position, this.#records.get(key))) return false;
    this.#records.delete(key);
    this.#records.set(key, { ...record, ...position });
    const [oldest] = this.#records.keys();
    if (this.#records.size > RECORDS_MAX && oldest !== undefined) this.#records.delete(oldest);
    return true;
  }

  of(group: string): GroupLimits {
    return LIMIT_NAMES.flatMap((name) => this.#records.get(limitKey(group, name)) ?? []).reduce(withLimit, {});
  }

  clear(): void {
    this.#records.clear();
  }
}
