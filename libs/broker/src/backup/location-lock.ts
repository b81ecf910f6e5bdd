import { type Timer, fromUtf8, utf8 } from '@trunkline/kernel';
import { BackupError } from './backup-error.js';
import type { BackupDependencies } from './ports.js';
import { listKeys } from './repository.js';

/** Backups may run together, and so may prunes. A prune would delete the chunks that a running backup relies on. */
type Purpose = 'backup' | 'prune';

const RENEW_MS = 30_000;
/** Others ignore a lock of this age, because its process has been killed. */
const EXPIRY_MS = 600_000;
/** Its holder gives up earlier, which allows for clock differences and for requests in flight. */
const VALID_MS = EXPIRY_MS / 2;
const LOCK_KEY = /^lock-(backup|prune)-[\w-]{22}$/;
const LOCK_BYTES_MAX = 32;

/** What the holder of a lock gets. */
export interface LockedLocation {
  /** The keys of the location, listed under the lock. */
  readonly keys: Set<string>;
  /** Throws a BackupError if the lock may have expired. Call it before a step that relies on the lock. */
  readonly assertHeld: () => void;
}

/** Runs `task` under a lock. Each side writes its lock before it lists the others, so at least one sees the conflict. */
export async function withLock<T>(
  deps: BackupDependencies,
  purpose: Purpose,
  task: (location: LockedLocation) => Promise<T>,
): Promise<T> {
  const { store, clock, random, sha256 } = deps;
  const key = `lock-${purpose}-${random.uuid()}`;
  let validUntilMs = clock.nowMs() + VALID_MS;
  let timer: Timer | undefined;
  let renewal = Promise.resolve();
  const write = async (): Promise<void> => {
    const nowMs = clock.nowMs();
    const body = utf8(new Date(nowMs).toISOString());
    await store.put(key, body, await sha256(body));
    if (clock.nowMs() < validUntilMs) validUntilMs = nowMs + VALID_MS;
  };
  const renewLater = (): void => {
    timer = clock.after(RENEW_MS, () => {
      renewal = renewal.then(write).catch(() => {}); // `assertHeld` reports a lasting failure.
      renewLater();
    });
  };
  const assertHeld = (): void => {
    if (clock.nowMs() >= validUntilMs) throw new BackupError(`the ${purpose} could not renew its lock; run it again`);
  };
  await write();
  renewLater();
  try {
    const keys = await listKeys(store);
    await rejectConflicts(deps, purpose, keys);
    return await task({ keys, assertHeld });
  } finally {
    timer?.cancel();
    await renewal;
    await store.delete(key).catch(() => {}); // It expires.
  }
}

/** Rejects if `keys` has a valid lock for the other purpose. Deletes those that have expired. */
export async function rejectConflicts(
  deps: BackupDependencies,
  purpose: Purpose,
  keys: Iterable<string>,
): Promise<void> {
  const { store, clock } = deps;
  for (const key of keys) {
    const other = LOCK_KEY.exec(key)?.[1];
    if (other === undefined || other === purpose) continue;
    const body = await store.get(key, LOCK_BYTES_MAX);
    if (body === undefined) continue;
    const expiresAtMs = Date.parse(fromUtf8(body)) + EXPIRY_MS;
    if (expiresAtMs > clock.nowMs()) {
      const advice = `If it was killed, wait until ${new Date(expiresAtMs).toISOString()} or delete ${key}`;
      throw new BackupError(`a ${other} is running in this location. ${advice}`);
    }
    await store.delete(key).catch(() => {}); // The right to delete is optional for backups.
  }
}
