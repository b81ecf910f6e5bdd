import { utf8 } from '@trunkline/kernel';
import type { OutgoingMessage } from '../../../core/engine.js';
import type { ScheduledRun } from '../../../core/options/handler-options.js';
import { HEADER } from '../../../core/messages/headers.js';

interface ManualRun extends ScheduledRun {
  /** The id of the message. */
  readonly id: string;
  /** The service that requests the run. */
  readonly source: string;
}

/**
 * A tick that runs a schedule once more. A worker treats it like a redriven tick: it runs although it is not one of the
 * schedule's times, waits for a run that is in progress, and leaves the next regular tick unchanged.
 */
export function manualTick(channel: string, { id, source, atMs }: ManualRun): OutgoingMessage {
  const headers = [
    [HEADER.contentType, 'application/json'],
    [HEADER.ceSpecVersion, '1.0'],
    [HEADER.ceId, id],
    [HEADER.ceType, channel],
    [HEADER.ceSource, source],
    [HEADER.ceTime, new Date(atMs).toISOString()],
    [HEADER.redrives, '0'],
  ] as const;
  return {
    channel,
    value: utf8(JSON.stringify({ atMs } satisfies ScheduledRun)),
    headers: new Map(headers.map(([name, value]) => [name, utf8(value)])),
  };
}
