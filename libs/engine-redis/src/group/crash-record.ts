import type { CrashRecord } from '@trunkline/bus/engine';

/** The holder is empty after a graceful release. */
type EncodedRecord = readonly [
  holder: string,
  begun: readonly number[],
  crashes: readonly (readonly [number, number])[],
  crashedAtMs?: number,
];

/** Encodes the field `crashes` of a lease. The lease names its owner already, so a record without offsets is empty. */
export function encodeCrashRecord({ holder = '', begun, crashes, crashedAtMs }: CrashRecord): string {
  if (crashedAtMs !== undefined)
    return JSON.stringify([holder, begun, [...crashes], crashedAtMs] satisfies EncodedRecord);
  if (begun.length === 0 && crashes.size === 0) return '';
  return JSON.stringify([holder, begun, [...crashes]] satisfies EncodedRecord);
}

/**
 * `owner` is the member that had the lease and did not release it, or empty. The stored record may be that of a
 * previous holder, so its starts count only if `owner` wrote them.
 */
export function decodeCrashRecord(text: string, owner: string): CrashRecord {
  const [holder, begun, crashes, crashedAtMs]: EncodedRecord =
    text === '' ? ['', [], []] : (JSON.parse(text) as EncodedRecord);
  return {
    ...(owner !== '' && { holder: owner }),
    begun: holder === owner ? begun : [],
    crashes: new Map(crashes),
    ...(crashedAtMs !== undefined && { crashedAtMs }),
  };
}
