import type { Dedupe, MessageHeaders } from '../../../core/engine.js';
import { HEADER, headerNumber } from '../../../core/messages/headers.js';
import { headerText } from '../../../core/messages/message.js';

/** How long after a crash a repeated copy is still recognized. */
const WINDOW_MS = 3_600_000;

/** Makes all copies of a waiting job count as one in its queue, whether they are forwarded or moved there. */
export function copyDedupe(headers: MessageHeaders, retentionMs = Infinity): Dedupe | undefined {
  const eventId = headerText(headers, HEADER.ceId);
  if (!eventId) return undefined;
  // A redrive, and a tracked job that is sent again, keep their event id.
  const copy = `${headerText(headers, HEADER.jobRun) ?? ''} ${headerNumber(headers, HEADER.redrives) ?? 0}`;
  return { id: `moved ${eventId} ${copy}`, windowMs: Math.min(WINDOW_MS, retentionMs) };
}
