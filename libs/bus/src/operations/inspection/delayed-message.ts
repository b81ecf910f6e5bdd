import type { MessageHeaders } from '../../core/engine.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';

/** A record of a delay log. Times are milliseconds since the epoch. */
export interface DelayedMessage {
  /** Its destination. */
  readonly channel: string;
  readonly dueAtMs: number;
  /** When it leaves this partition of the log, for its destination or for another partition. */
  readonly readyAtMs: number;
}

/** Undefined for a record that has no destination or due time, which the forwarders skip. */
export function delayedMessage(headers: MessageHeaders): DelayedMessage | undefined {
  const channel = headerText(headers, HEADER.delayFor);
  const dueAtMs = headerNumber(headers, HEADER.notBefore) ?? 0;
  if (channel === undefined || dueAtMs === 0) return undefined;
  return { channel, dueAtMs, readyAtMs: headerNumber(headers, HEADER.delayReady) ?? 0 };
}
