import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import type { ScramHashes } from '@trunkline/kafka-client';

export const PASSWORD = 'correct-horse-battery';
export const SALT: Uint8Array = Buffer.from('salt of alice');
export const saltedPassword: Uint8Array = pbkdf2Sync(PASSWORD, SALT, 4096, 32, 'sha256');

/** Hashes that never wait for another thread, so that a round is the same in each run. */
export const HASHES: ScramHashes = {
  hash: (algorithm, bytes) => createHash(algorithm).update(bytes).digest(),
  hmac: (algorithm, key, bytes) => createHmac(algorithm, key).update(bytes).digest(),
  pbkdf2: async (algorithm, password, salt, iterations) =>
    iterations === 4096 && Buffer.compare(salt, SALT) === 0
      ? saltedPassword
      : pbkdf2Sync(password, salt, iterations, 32, algorithm),
};
