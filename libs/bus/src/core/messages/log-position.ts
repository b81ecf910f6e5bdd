import type { Delivery } from '../engine.js';

/** The position of a message in its partition. */
export type LogPosition = Pick<Delivery, 'offset' | 'epoch'>;

/** Whether a message was written after a known one of the same partition. Offsets are comparable only within an epoch. */
export function isNewer({ offset, epoch = 0 }: LogPosition, known: LogPosition | undefined): boolean {
  if (known === undefined) return true;
  const knownEpoch = known.epoch ?? 0;
  return epoch === knownEpoch ? offset > known.offset : epoch > knownEpoch;
}

/** `channel/partition/offset`, as logs and health name a message. */
export function positionOf({ channel, partition, offset }: Pick<Delivery, 'channel' | 'partition' | 'offset'>): string {
  return `${channel}/${partition}/${offset}`;
}

/** The inverse of {@link positionOf}. Undefined for any other text. */
export function parsePosition(position: string): Pick<Delivery, 'channel' | 'partition' | 'offset'> | undefined {
  const [, channel, partition, offset] = /^(.+)\/(\d+)\/(\d+)$/.exec(position) ?? [];
  return channel === undefined ? undefined : { channel, partition: Number(partition), offset: Number(offset) };
}
