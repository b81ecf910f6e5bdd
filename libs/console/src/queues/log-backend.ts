import type { JobListOptions } from '@trunkline/bus';
import { type JobChange, JobOperator, type OutgoingMessage } from '@trunkline/bus/engine';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import type { JobList, JobMessageLookup, QueuedMessages } from './api-types.js';
import type { JobInspectors } from './job-inspectors.js';
import type { FoundJob, QueueBackend } from './queue-backend.js';
import type { QueueMessages } from './queue-messages.js';

/** A queue of the log-based store. The console replays its state log. */
export class LogBackend implements QueueBackend {
  constructor(
    private readonly context: ConsoleContext,
    private readonly inspectors: JobInspectors,
    private readonly messages: QueueMessages,
    private readonly name: string,
  ) {}

  backlog(signal: AbortSignal): Promise<QueuedMessages> {
    return this.messages.backlog(this.name, signal);
  }

  async list(options: JobListOptions): Promise<JobList> {
    if ((options.kind ?? options.tenant ?? options.set) !== undefined) throw needsJobStore(this.name);
    const inspector = await this.inspectors.of(this.name);
    return { counts: inspector.counts(), ...inspector.list(options) };
  }

  async job(id: string): Promise<FoundJob | undefined> {
    const job = (await this.inspectors.of(this.name)).job(id);
    return job && { job: job.status, failedAttempts: job.failedAttempts, position: job.position };
  }

  async result(id: string): ReturnType<QueueBackend['result']> {
    return await (await this.inspectors.of(this.name)).result(id);
  }

  async message(id: string, signal: AbortSignal): Promise<JobMessageLookup> {
    return await this.messages.ofJob(await this.inspectors.of(this.name), id, signal);
  }

  async change(id: string, change: JobChange): Promise<boolean> {
    const operator = new JobOperator({ ...this.context, random: nodeRandom }, await this.inspectors.of(this.name));
    return await operator[change](id);
  }

  routeTick(tick: OutgoingMessage): OutgoingMessage {
    return tick;
  }
}

export function needsJobStore(queue: string): HttpError {
  const cases = 'it is on Apache Kafka or an older broker, its workers own partitions, or it has not moved yet';
  return new HttpError(501, `This is unsupported, because ${queue} is not in the job store: ${cases}.`);
}
