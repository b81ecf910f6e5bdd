import { Readable } from 'node:stream';
import { HIDDEN_REASONS, PayloadHider, ledgerOf } from '@trunkline/bus/internal';
import { hasRole } from '@trunkline/kernel';
import { headersByName } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { queueSettings } from '../queues/announced.js';
import { findStored } from '../queues/stored.js';
import type { ReadRecord } from './format.js';
import type { OutputOptions } from './output.js';

/** The records that arrive during one lookup share the next, up to this number. */
const LOOKUP_BATCH = 500;

type Records = AsyncIterable<ReadRecord> | Iterable<ReadRecord>;

/** Creates the filter that removes the payloads of a topic which must not be shown. An export is left as it is. */
export async function payloadFilter(
  session: Session,
  topic: string,
  options: OutputOptions,
): Promise<(records: Records) => Records> {
  if (options.export === true) return (records) => records;
  const isQueue = (await findStored(session, topic)) !== undefined;
  if (!isQueue && !hasRole(topic, 'dead', 'expired')) return (records) => records;
  const [bus, engine] = [await session.bus(), await session.engine()];
  const isTracked = isQueue ? (await queueSettings(session, topic, options))?.tracked : undefined;
  const hider = new PayloadHider({
    engine,
    ledgerOf: (group) => ledgerOf(bus.deadLetters(group)),
    isTracked: () => isTracked,
  });
  return async function* (records) {
    const stream = Readable.from(records, { highWaterMark: LOOKUP_BATCH });
    for await (const first of stream as AsyncIterable<ReadRecord>) {
      const batch = [first];
      while (stream.readableLength > 0 && batch.length < LOOKUP_BATCH) batch.push(stream.read() as ReadRecord);
      yield* await hideIn(hider, topic, batch);
    }
  };
}

async function hideIn(hider: PayloadHider, channel: string, records: readonly ReadRecord[]): Promise<ReadRecord[]> {
  const stored = records.map(({ partition, offset, timestampMs, key, value, headers }) => {
    return { channel, partition, offset, timestampMs, key, value, headers: headersByName(headers) };
  });
  return (await hider.hide(stored)).map(({ hidden, partition, offset, timestampMs, key, headers }, at) => {
    if (hidden === undefined) return records[at]!;
    const shown = hidden === 'letter' ? [] : [...headers].map(([name, value]) => ({ key: name, value }));
    const reason = HIDDEN_REASONS[hidden];
    return { topic: channel, partition, offset, timestampMs, key, value: null, headers: shown, hidden: reason };
  });
}
