import { type Hashes, utf8 } from '@trunkline/kernel';

/** The keys that RFC 5802 derives from a salted password. A server stores only the last two. */
export interface ScramKeys {
  readonly clientKey: Uint8Array;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

/** Derives the keys from the result of PBKDF2. */
export function scramKeys(hashes: Hashes, algorithm: 'sha256' | 'sha512', saltedPassword: Uint8Array): ScramKeys {
  const clientKey = hashes.hmac(algorithm, saltedPassword, utf8('Client Key'));
  const serverKey = hashes.hmac(algorithm, saltedPassword, utf8('Server Key'));
  return { clientKey, storedKey: hashes.hash(algorithm, clientKey), serverKey };
}

/** Masks a client key with the client's signature, which gives the proof. Masking the proof gives the key back. */
export function scramMask(bytes: Uint8Array, signature: Uint8Array): Uint8Array {
  return bytes.map((byte, at) => byte ^ (signature[at] ?? 0));
}
