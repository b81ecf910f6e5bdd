import { JOB_LIMITS, jobOptionsOf } from '@trunkline/jobs';
import { highChannel } from '../core/channels.js';
import type { Delivery } from '../core/engine.js';
import type { HandledBy } from '../core/monitoring/observer.js';

/** From 1, the highest. The job store has it in a header, and the log-based store has a channel for the highest. */
export function priorityOf(by: HandledBy, { channel, headers }: Delivery): number {
  if (by.kind !== 'work') return JOB_LIMITS.priorityLevels;
  if (channel === highChannel(by.channel)) return 1;
  return jobOptionsOf(headers).priority ?? JOB_LIMITS.priorityLevels;
}
