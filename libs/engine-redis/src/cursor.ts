import type { RedisContext } from './context.js';

/**
 * How far a reader has read. Redis reuses offsets after it loses data, so an offset alone does not identify a point in a
 * log. Together with the time, it is the id of the last entry read, which can be compared with what the log holds now.
 */
export interface Cursor {
  /** The next offset to read. */
  offset: number;
  /** When the entry before `offset` was written, by Redis's clock. If it was trimmed: a time at which it was gone. */
  timeMs: number;
}

/** Logs a truncation, and restores the channel's settings, which Redis may have lost too. */
export function reportTruncation(
  { channels, logger, settings }: Pick<RedisContext, 'channels' | 'logger' | 'settings'>,
  { channel, partition }: { readonly channel: string; readonly partition: number },
  { offset }: Cursor,
): void {
  logger.warn(
    `Redis at ${settings.where} lost data: ${channel}/${partition} was truncated or replaced, for example by a failover ` +
      'or a restart without persistence; messages may be missing or redelivered',
    { channel, partition, offset },
  );
  void channels.restore([channel]);
}
