import { HEADER, type OutgoingMessage, type PublishCall } from '@trunkline/bus/engine';
import { dedupeArgument } from './dedupe-windows.js';
import type { JobMessage } from './jobs/job-appender.js';

/**
 * A message that Redis has not acknowledged yet. This is a class, because after a burst of sends V8 would allocate a
 * literal's objects in the old generation.
 */
export class PendingMessage implements JobMessage {
  readonly notBeforeMs: number;
  readonly dedupe: string;
  readonly onAdmission: OutgoingMessage['onAdmission'];
  readonly onPosition: OutgoingMessage['onPosition'];
  readonly isCallCopy: boolean;
  readonly isRepair: boolean;

  constructor(
    message: OutgoingMessage,
    readonly fields: JobMessage['fields'],
    readonly bytes: number,
    /** No attempt starts after this time of `StallDetector.activeMs`. */
    readonly lastTryMs: number,
    readonly call: PublishCall,
    readonly index: number,
  ) {
    this.notBeforeMs = message.notBeforeMs ?? 0;
    this.dedupe = dedupeArgument(message);
    this.onAdmission = message.onAdmission;
    this.onPosition = message.onPosition;
    this.isCallCopy = isCallCopy(message);
    this.isRepair = message.isRepair === true;
  }
}

/** Whether a message only records a routed request or reply. */
export function isCallCopy({ isBestEffort, headers }: OutgoingMessage): boolean {
  return isBestEffort === true && headers.has(HEADER.recorded);
}
