import { type CrashRecord, MAX_RECORDED_OFFSETS, NO_CRASH_RECORD } from '@trunkline/bus/engine';

/** The brokers' default `offset.metadata.max.bytes`. */
export const MAX_METADATA_LENGTH = 4_096;
export const PREFIX = 'trunkline';
const CRASH_RECORD =
  /^trunkline(?: holder=(?<holder>[\w-]{1,64}))?(?: begun=(?<begun>[\d,]+))?(?: deaths=(?<crashes>[\d:,]+))?/;
/** Holds `crashedAtMs` in place of a holder. A field of its own would make earlier releases ignore the whole metadata. */
const CRASHED_HOLDER = /^crashed-(\d{1,16})$/;
const PROGRESS =
  /(?: at=(?<at>\d{1,16})(?: done=(?<done>[\w-]+))?(?: again=(?<again>[\w-]+))?(?: open=(?<open>[\w-]+))?(?: journal=(?<journal>\d{1,16}:\d{1,16}))?\.)?$/;
const METADATA = new RegExp(CRASH_RECORD.source + PROGRESS.source);

/** Splits commit metadata into its fields. Foreign or malformed metadata has none. */
export function metadataFields(metadata: string): Readonly<Partial<Record<string, string>>> {
  return METADATA.exec(metadata)?.groups ?? {};
}

/**
 * Encodes a crash record as commit metadata, or as `''` if it is empty. Entries beyond `MAX_RECORDED_OFFSETS` are
 * omitted, so that the text has fewer than 2,500 characters.
 */
export function encodeCrashRecord({ holder, begun, crashes, crashedAtMs }: CrashRecord = NO_CRASH_RECORD): string {
  const fields: string[] = [];
  if (holder !== undefined) fields.push(`holder=${holder}`);
  else if (crashedAtMs !== undefined) fields.push(`holder=crashed-${Math.ceil(crashedAtMs)}`);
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
  const crashedAt = CRASHED_HOLDER.exec(holder ?? '')?.[1];
  return {
    ...(crashedAt === undefined ? holder !== undefined && { holder } : { crashedAtMs: Number(crashedAt) }),
    begun: begun === '' ? [] : begun.split(',').map(Number).filter(isCount),
    crashes: counted,
  };
}

function isCount(value: number | undefined): value is number {
  return Number.isSafeInteger(value);
}
