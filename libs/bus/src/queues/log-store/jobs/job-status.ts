import type { Clock } from '@trunkline/kernel';
import type { DecoderSettings } from '../../../core/contracts/decoding.js';
import { needsJobStore } from '../../../core/contracts/job-kinds.js';
import { CONCURRENT_PAYLOAD_READS, payloadOf } from '../../tracked/job-payload.js';
import type { AnyTrackedQueue, JobState, JobStatus } from '../../tracked/job-types.js';
import { readStack, restoreMessage } from './attachments.js';
import { statusOf } from './job-queries.js';
import type { JobEntry } from './job-table.js';
import { MESSAGE_ATTACHMENT, attachmentKey } from './operations.js';
import type { StateReader } from './state-reader.js';

interface StatusDependencies extends DecoderSettings {
  readonly clock: Clock;
  readonly queue: AnyTrackedQueue;
  readonly reader: StateReader;
}

/** Throws `UNSUPPORTED` unless the state log has the messages of the jobs in these states. */
export function requirePayloads(
  queue: AnyTrackedQueue,
  operation: string,
  states: readonly (JobState | undefined)[],
): void {
  if (queue.keepPayloads === true || states.every((state) => state === 'failed')) return;
  throw needsJobStore(queue.name, `without keepPayloads, ${operation} with payload`);
}

/** The statuses of jobs that the table has now, with the parts that are attachments. */
export async function readStatuses(
  deps: StatusDependencies,
  ids: readonly string[],
  withPayload: boolean,
): Promise<JobStatus[]> {
  const unread = ids.map((id) => ({ id, entry: deps.reader.table.get(id)! }));
  const statuses: JobStatus[] = [];
  while (unread.length > 0) {
    const jobs = unread.splice(0, withPayload ? CONCURRENT_PAYLOAD_READS : Infinity);
    statuses.push(...(await Promise.all(jobs.map(({ id, entry }) => readStatus(deps, id, entry, withPayload)))));
  }
  return statuses;
}

export async function readStatus(
  deps: StatusDependencies,
  id: string,
  entry: JobEntry,
  withPayload: boolean,
): Promise<JobStatus> {
  const { clock, queue, reader } = deps;
  const status = statusOf(id, entry, clock.nowMs());
  const [stack, stored] = await Promise.all([
    readStack(reader, id, entry),
    withPayload ? reader.attachment(attachmentKey(MESSAGE_ATTACHMENT, entry.run, id)) : undefined,
  ]);
  const record = stored && { ...stored, channel: queue.name, headers: restoreMessage(stored, [queue.name]).headers };
  return {
    ...status,
    maxAttempts: status.maxAttempts ?? queue.retry.attempts,
    ...(stack !== undefined && { stack }),
    ...(record && (await payloadOf(deps, queue, '', record))),
  };
}
