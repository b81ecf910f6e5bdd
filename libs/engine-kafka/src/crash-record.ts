/** The part of the commit metadata that names a partition's owner and the messages that may be in flight. */
export interface CrashRecord {
  /** The process that owns the partition. Absent after a graceful release. */
  readonly holder?: string;
  /** The offsets of started messages, as far as they were recorded. */
  readonly begun: readonly number[];
  /** By offset, the number of processes that crashed while the message was in flight. */
  readonly crashes: ReadonlyMap<number, number>;
}

/** The brokers' default `offset.metadata.max.bytes`. */
export const MAX_METADATA_LENGTH = 4_096;
/** This many started offsets and crash counts together take less than 2,500 characters. */
export const MAX_RECORDED_OFFSETS = 64;
export const PREFIX = 'trunkline';
const CRASH_RECORD =
  /^trunkline(?: holder=(?<holder>[\w-]{1,64}))?(?: begun=(?<begun>[\d,]+))?(?: deaths=(?<crashes>[\d:,]+))?/;
const PROGRESS =
  /(?: at=(?<at>\d{1,16})(?: done=(?<done>[\w-]+))?(?: again=(?<again>[\w-]+))?(?: open=(?<open>[\w-]+))?\.)?$/;
const METADATA = new RegExp(CRASH_RECORD.source + PROGRESS.source);

/** Splits commit metadata into its fields. Foreign or malformed metadata has none. */
export function metadataFields(metadata: string): Readonly<Partial<Record<string, string>>> {
  return METADATA.exec(metadata)?.groups ?? {};
}

/** Returns an empty string for an empty record. Entries beyond `MAX_RECORDED_OFFSETS` are omitted. */
export function encodeCrashRecord({ holder, begun, crashes }: CrashRecord): string {
  const fields: string[] = [];
  if (holder !== undefined) fields.push(`holder=${holder}`);
  if (begun.length > 0) fields.push(`begun=${begun.slice(0, MAX_RECORDED_OFFSETS).join(',')}`);
  const counted = [...crashes].slice(0, MAX_RECORDED_OFFSETS).map(([offset, count]) => `${offset}:${count}`);
  if (counted.length > 0) fields.push(`deaths=${counted.join(',')}`);
  return fields.length === 0 ? '' : `${PREFIX} ${fields.join(' ')}`;
}

/** Foreign or malformed metadata decodes to an empty record. */
export function decodeCrashRecord(metadata: string): CrashRecord {
  const { holder, begun = '', crashes = '' } = metadataFields(metadata);
  const counted = new Map<number, number>();
  for (const pair of crashes.split(',')) {
    const [offset, count] = pair.split(':').map(Number);
    if (isCount(offset) && isCount(count)) counted.set(offset, count);
  }
  return {
    ...(holder !== undefined && { holder }),
    begun: begun === '' ? [] : begun.split(',').map(Number).filter(isCount),
    crashes: counted,
  };
}

/**
 * Computes the crash counts for the new owner `processId`. A process that finds its own record did not crash; it only
 * lost its group membership for a while.
 */
export function countCrashes(
  record: CrashRecord,
  processId: string,
): { readonly wasGraceful: boolean; readonly crashes: Map<number, number> } {
  const crashes = new Map(record.crashes);
  const wasGraceful = record.holder === undefined || record.holder === processId;
  if (!wasGraceful) for (const offset of record.begun) crashes.set(offset, (crashes.get(offset) ?? 0) + 1);
  return { wasGraceful, crashes };
}

function isCount(value: number | undefined): value is number {
  return Number.isSafeInteger(value);
}
