import { randomUUID } from 'node:crypto';
import type { Connection } from '../connection/connection.js';
import { isPermissionError } from '../errors.js';
import { script, workerScript } from '../script.js';
import type { SharedInterval } from '../shared-interval.js';

const ABSENT_LUA = `
local function absent_from(first, now)
  local absent = {}
  for at = first, #ARGV do
    if tonumber(redis.call('ZSCORE', KEYS[1], ARGV[at]) or 0) <= now then absent[#absent + 1] = ARGV[at] end
  end
  return absent
end`;

/** Keys: processes. Arguments: some processes. Returns those that have expired. */
const ABSENT = script(`${ABSENT_LUA}
return absent_from(1, now_ms())`);

/**
 * Renews a process. Keys: processes. Arguments: its ms, its ID, then other processes. Returns those that had expired,
 * which may include itself.
 */
const RENEW_PROCESS = workerScript(`${ABSENT_LUA}
local now = now_ms()
local absent = absent_from(2, now)
redis.call('ZADD', KEYS[1], text(now + ARGV[1]), ARGV[2])
redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', text(now))
if redis.call('PTTL', KEYS[1]) < tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return absent`);

/** A member that relies on the heartbeat of its process. */
export interface HeartbeatListener {
  /** The processes of the other members of its groups. Call `peersChanged` after a change. */
  peers(): readonly string[];
  /** Its own process or one of its peers has expired. */
  expired(): void;
  /** Redis, or one of its nodes, is unavailable. */
  failed(): void;
}

/**
 * The one heartbeat that stands for all resting members of a process. It also checks the other processes of their groups,
 * because the membership of a resting member expires too late to show a crash.
 */
export class ProcessHeartbeat {
  readonly id: string = randomUUID();
  readonly #listeners = new Set<HeartbeatListener>();
  /** The peers of all listeners, for as long as they are unchanged. */
  #peers: readonly string[] | undefined;
  #endTicks: (() => void) | undefined;
  #isRenewing = false;
  #state: 'unknown' | 'alive' | 'refused' = 'unknown';

  constructor(
    private readonly connection: Connection,
    private readonly key: string,
    private readonly interval: SharedInterval,
    private readonly durationMs: number,
  ) {
    connection.client.on('node error', () => this.#listeners.forEach((listener) => listener.failed()));
  }

  /** Whether Redis has accepted the last heartbeat. A user who is limited to some channels may not write it. */
  get isAlive(): boolean {
    return this.#state === 'alive';
  }

  /** Returns a function that removes the listener. The heartbeat runs while it has any. */
  listen(listener: HeartbeatListener): () => void {
    this.#listeners.add(listener);
    this.#endTicks ??= this.interval.onTick(() => void this.#renew());
    return () => {
      this.peersChanged();
      if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
      this.#endTicks?.();
      this.#endTicks = undefined;
      if (this.isAlive) this.#state = 'unknown';
    };
  }

  peersChanged(): void {
    this.#peers = undefined;
  }

  /** Those of `processes` that have expired. None, if the user may not read that. */
  async absent(processes: readonly string[]): Promise<readonly string[]> {
    try {
      return (await this.connection.run(ABSENT, [this.key], processes)) as readonly string[];
    } catch {
      return []; // Their memberships expire later.
    }
  }

  async #renew(): Promise<void> {
    if (this.#isRenewing || this.#state === 'refused') return;
    this.#isRenewing = true;
    this.#peers ??= [...new Set([...this.#listeners].flatMap((listener) => listener.peers()))];
    try {
      const args = [this.durationMs, this.id, ...this.#peers];
      const absent = (await this.connection.run(RENEW_PROCESS, [this.key], args)) as readonly string[];
      const hadExpired = this.isAlive && absent.includes(this.id);
      this.#state = 'alive';
      if (absent.length === 0) return;
      for (const listener of this.#listeners) {
        if (hadExpired || listener.peers().some((peer) => absent.includes(peer))) listener.expired();
      }
    } catch (reason) {
      this.#state = isPermissionError(reason) ? 'refused' : 'unknown';
      for (const listener of this.#listeners) listener.failed();
    } finally {
      this.#isRenewing = false;
    }
  }
}
