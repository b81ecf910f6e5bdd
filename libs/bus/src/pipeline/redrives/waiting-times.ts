import type { BusContext } from '../../core/context.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { originTimestampOf, redriveRecordKey, redriveSpec } from './records.js';

/** The original `timestampMs` of each event that was redriven to a group and is not finished. It creates no channel. */
export async function waitingRedriveTimes(
  deps: Pick<BusContext, 'engine' | 'clock'>,
  group: string,
): Promise<number[]> {
  const { channel } = redriveSpec(group);
  if (!(await deps.engine.capabilities.hasChannel(channel))) return [];
  const times = new Map<string, number>();
  for await (const record of readHistory(deps, channel, { catchUp: true })) {
    const key = redriveRecordKey(record);
    if (key?.kind !== 'event') continue;
    if (record.value === null) times.delete(key.id);
    else times.set(key.id, originTimestampOf(record));
  }
  return [...times.values()];
}
