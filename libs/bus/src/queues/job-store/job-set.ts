import { JOB_HEADER, JOB_STATES, type JobState, SEAL_PREFIX } from '@trunkline/job-store';
import type { BusContext } from '../../core/context.js';
import type { BusEngine } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { typeName, wrongType } from '../../core/options/input-types.js';
import type { EnqueueOptions, PublishOptions } from '../../core/options/send-options.js';
import type { FinalJob, JobSet, JobSetStatus } from '../feature-types.js';
import type { AnyQueue } from '../queue-backend.js';
import type { PreparedMessage } from '../../pipeline/send/message-builder.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { copyOptions } from '../../pipeline/send/copy-options.js';
import type { PreparedMessages } from '../../pipeline/send/prepared.js';
import { transactionOf } from '../../pipeline/send/sender.js';
import type { UseQueue } from './feature-access.js';
import { internalRecord, sendInternal } from './internal-record.js';
import { checkTransactionServer } from '../../pipeline/send/transaction-check.js';

export interface JobSetDependencies extends Pick<BusContext, 'logger' | 'names'> {
  readonly queue: string;
  readonly engine: BusEngine;
  readonly use: UseQueue;
  readonly batcher: SendBatcher;
  readonly prepared: PreparedMessages;
  /** Creates the queue of a final job, whose contract the set's workers may not know. */
  readonly openTarget: (queue: AnyQueue, job: PreparedMessage) => Promise<void>;
  /** Undefined without the `outbox` option. */
  readonly throughOutbox: ((options: PublishOptions, seal: () => Promise<boolean>) => Promise<boolean>) | undefined;
}

/** See {@link JobSet}. */
export class StoredJobSet implements JobSet {
  readonly #deps: JobSetDependencies;

  constructor(
    deps: JobSetDependencies,
    readonly name: string,
  ) {
    this.#deps = deps;
  }

  async seal<In>(job: FinalJob<In>): Promise<boolean> {
    const { queue: own, names, prepared, throughOutbox } = this.#deps;
    if (typeName(job) !== 'Object') throw wrongType(`${own}: the final job`, 'an object with queue and payload', job);
    if (Reflect.get(Object(job.queue), 'kind') !== 'queue')
      throw new TrunklineError('MISUSE', `${own}: seal needs the queue of the final job, as in { queue, payload }`);
    const { queue: given, payload, ...options } = copyOptions(job);
    const queue = names.of(given) as AnyQueue;
    const building = prepared.createUnchecked(queue, payload, options);
    const seal = (): Promise<boolean> => this.#seal(queue, building, options);
    const [isSealed] = await Promise.all([Promise.try(() => throughOutbox?.(options, seal) ?? seal()), building]);
    return isSealed;
  }

  #seal(queue: AnyQueue, building: Promise<PreparedMessage>, options: EnqueueOptions): Promise<boolean> {
    const { queue: own, use, batcher, openTarget } = this.#deps;
    return use(async ({ members }) => {
      checkTransactionServer(this.#deps.engine, own, options);
      const earlier = members.sent(this.name);
      const job = await building;
      await openTarget(queue, job);
      const { message, dueAtMs } = job;
      const { delayMs } = options;
      const carried = { message, ...(delayMs === undefined ? { dueAtMs } : { delayMs: Math.max(delayMs, 0) }) };
      const record = internalRecord(own, SEAL_PREFIX + this.name, carried, { [JOB_HEADER.set]: this.name });
      await earlier;
      const transaction = transactionOf(options);
      if (transaction === undefined && (await sendInternal(batcher, record))) return true;
      // A transaction's seal is decided only after its commit.
      await transaction?.publish([record]);
      await this.#warnIfEnded();
      return transaction !== undefined;
    });
  }

  async counts(): Promise<JobSetStatus['counts']> {
    const none = Object.fromEntries(JOB_STATES.map((state) => [state, 0])) as Record<JobState, number>;
    return (await this.status())?.counts ?? none;
  }

  status(): Promise<JobSetStatus | undefined> {
    return this.#deps.use(({ stored }) => stored.sets.get(this.name));
  }

  cancel(): Promise<number> {
    return this.#deps.use(({ stored }) => stored.sets.cancel(this.name));
  }

  /** Before a set's end, the first seal also covers the members of a second caller. Afterwards nothing does. */
  async #warnIfEnded(): Promise<void> {
    const status = await this.status().catch(() => undefined); // The seal itself has not failed.
    if (status?.state !== 'ended') return;
    const { logger, queue } = this.#deps;
    const advice = 'give each run of a set its own name, such as one with a date or an id';
    logger.warn(
      `${queue}: set ${JSON.stringify(this.name)} has already ended, so this seal enqueues no final job; ${advice}`,
    );
  }
}
