import { PersistentMap } from '../image/persistent-map.js';

/** A SCRAM mechanism with Kafka's numeric code. */
export interface ScramMechanism {
  readonly code: number;
  readonly name: string;
  readonly algorithm: 'sha256' | 'sha512';
}

export const SCRAM_MECHANISMS: readonly ScramMechanism[] = [
  { code: 1, name: 'SCRAM-SHA-256', algorithm: 'sha256' },
  { code: 2, name: 'SCRAM-SHA-512', algorithm: 'sha512' },
];

/** Kafka's bounds on the iterations of a credential. */
export const SCRAM_ITERATIONS_MIN = 4096;
export const SCRAM_ITERATIONS_MAX = 16_384;

/** What a server stores to verify a password (RFC 5802). The password cannot be read from it. */
export interface ScramCredential {
  readonly salt: Uint8Array;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
  readonly iterations: number;
}

/** Sets a user's credential for one mechanism. */
export interface ScramCredentialRecord extends ScramCredential {
  readonly kind: 'scram-credential';
  readonly name: string;
  readonly mechanism: number;
}

/** Removes a user's credential for one mechanism. */
export interface RemoveScramCredentialRecord {
  readonly kind: 'remove-scram-credential';
  readonly name: string;
  readonly mechanism: number;
}

export type ScramRecord = ScramCredentialRecord | RemoveScramCredentialRecord;

/** The credentials by user name, and then by the mechanism's code. */
export type ScramImage = PersistentMap<ReadonlyMap<number, ScramCredentialRecord>>;

/** Applies records to the credentials of an image. */
export function applyScram(before: ScramImage | undefined, records: readonly ScramRecord[]): ScramImage | undefined {
  if (records.length === 0) return before;
  const changed = new Map<string, Map<number, ScramCredentialRecord>>();
  for (const record of records) {
    const credentials = changed.getOrInsertComputed(record.name, () => new Map(before?.get(record.name)));
    if (record.kind === 'scram-credential') credentials.set(record.mechanism, record);
    else credentials.delete(record.mechanism);
  }
  const users: ScramImage = before ?? PersistentMap.empty();
  return users.changed(
    [...changed].map(([name, credentials]) => [name, credentials.size > 0 ? credentials : undefined]),
  );
}
