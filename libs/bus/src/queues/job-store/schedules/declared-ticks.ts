import { JOB_HEADER, JOB_LIMITS } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import type { Dedupe, Deliver, Delivery, OutgoingMessage } from '../../../core/engine.js';
import { HEADER } from '../../../core/messages/headers.js';
import type { EngineQueue, StoredJob } from '../../../core/port/job-store.js';
import { headerText } from '../../../core/messages/message.js';
import { propertyOf } from '../../../core/errors/thrown-value.js';
import type { ScheduleDefinition } from '../../queue-backend.js';
import { DELAY_MS_MAX } from '../../../pipeline/send/job-options.js';
import type { SendBatcher } from '../../../pipeline/send/send-batcher.js';
import type { Sender } from '../../../pipeline/send/sender.js';
import { LeasedJob } from '../worker/leased-job.js';
import { runId, runMessage, timeOfRun } from './runs.js';
import { sendUntraced } from '../../../pipeline/telemetry/untraced.js';

/** On the retry of a run: its attempt, the number of its failures, and the time of the first one. */
const RETRY_HEADER = 'tl-run-retry';

/** How long a tick's id is deduplicated. A tick that is purged or removed cannot be added again within that time. */
const DEDUPE_MS = 60_000;

export interface DeclaredTicksDependencies extends Pick<BusContext, 'engine' | 'clock'> {
  readonly channel: string;
  readonly stored: EngineQueue;
  readonly sender: Sender;
  readonly batcher: SendBatcher;
}

/** A tick as a job of the schedule `name` in its service's queue `channel`. The key makes its runs take turns. */
export function tickRecord(channel: string, name: string, tick: Omit<OutgoingMessage, 'channel'>): OutgoingMessage {
  const key = utf8(name);
  return { ...tick, channel, partition: 0, key, headers: new Map(tick.headers).set(JOB_HEADER.kind, key) };
}

/** A manual run as a job. It has an id, so that the store remembers when it ran. */
export function manualTickRecord(channel: string, name: string, tick: OutgoingMessage): OutgoingMessage {
  const jobId = runId(name, `manual-${headerText(tick.headers, HEADER.ceId)}`);
  return tickRecord(channel, name, runMessage(tick, { jobId }));
}

/**
 * The jobs of one schedule. A regular tick has an id that consists of the schedule's name and its time, so every process
 * may add it. Retries and redrives have no id.
 */
export class DeclaredTicks {
  constructor(
    private readonly deps: DeclaredTicksDependencies,
    private readonly schedule: Pick<ScheduleDefinition, 'name' | 'ticks'>,
  ) {}

  /** Does nothing if the tick exists, or if its time is too far away. */
  async add(atMs: number): Promise<void> {
    const { engine, clock, stored, sender } = this.deps;
    const id = this.#idOf(atMs);
    if (atMs - clock.nowMs() > DELAY_MS_MAX) return;
    // The store skips the id of an unfinished job only. A process whose clock is behind must not repeat a run.
    const found = await stored.lookup(id).catch(ifQueueDeleted);
    if (typeof found === 'object') return;
    // Another process may add the tick, and finish its run, between the lookup and the arrival of this send. A later tick
    // would outlast the window, which would then only keep a deploy from restoring it after a purge.
    const mayRace = found !== 'deleted' && atMs - clock.nowMs() <= DEDUPE_MS;
    const dedupe = mayRace ? { id: `${this.deps.channel} ${id}`, windowMs: DEDUPE_MS } : undefined;
    await sendUntraced(engine, () =>
      sender.build(this.schedule.ticks, { atMs }, { at: new Date(atMs), newFlow: true }, async ({ message }) => {
        await this.#send(runMessage(message, { jobId: id }), atMs, dedupe);
      }),
    );
  }

  /** Whether the tick of this time has started before. */
  async isRepeated(atMs: number): Promise<boolean> {
    return ((await this.deps.stored.lookup(this.#idOf(atMs)))?.starts ?? 0) > 1;
  }

  /** The oldest ticks that are due and have not started. */
  async waiting(limit: number): Promise<readonly StoredJob[]> {
    return (await this.deps.stored.list({ order: 'oldest', state: 'waiting', kind: this.schedule.name, limit })).jobs;
  }

  /** Cancels the regular ticks that are due and whose time is in the range, and the one of `lastMs`. */
  async cancel(afterMs: number, lastMs: number): Promise<void> {
    const { stored } = this.deps;
    const { name } = this.schedule;
    const jobs = await this.waiting(JOB_LIMITS.pageSizeMax);
    const times = jobs.flatMap(({ id }) => (id === undefined ? [] : [timeOfRun(name, id)]));
    // By the server's clock, the last one may not be due yet.
    const cancelled = new Set([...times, lastMs].filter((atMs) => atMs > afterMs && atMs <= lastMs));
    await Promise.all([...cancelled].map((atMs) => stored.change(this.#idOf(atMs), 'cancel')));
  }

  /**
   * Makes each retry a new delayed job. A job that the store retries would block its key, and with it the runs that fall
   * due during its backoff.
   */
  retryingApart(deliver: Deliver): Deliver {
    return async (stored) => {
      const delivery = withAttempts(stored);
      try {
        await deliver(delivery);
      } catch (reason) {
        if (!(reason instanceof RedeliverAfter) || reason.localState !== undefined || reason.failures === undefined)
          throw reason;
        const retry = [delivery.attempt + 1, reason.failures.count, reason.failures.firstMs];
        const headers = new Map(delivery.headers).set(RETRY_HEADER, utf8(retry.join(' ')));
        const dueAtMs = this.deps.clock.nowMs() + reason.delayMs;
        await this.#send({ value: delivery.value, headers }, dueAtMs).catch(() => Promise.reject(reason));
        LeasedJob.of(delivery).outcome = 'fail';
      }
    };
  }

  #send(
    { value, headers: given }: Pick<OutgoingMessage, 'value' | 'headers'>,
    dueAtMs: number,
    dedupe?: Dedupe,
  ): Promise<void> {
    const headers = new Map(given).set(JOB_HEADER.dueAt, utf8(String(Math.ceil(dueAtMs))));
    return this.deps.batcher.send(
      tickRecord(this.deps.channel, this.schedule.name, { value, headers, ...(dedupe && { dedupe }) }),
    );
  }

  #idOf(atMs: number): string {
    return runId(this.schedule.name, atMs);
  }
}

/** A deleted queue refuses lookups, and only a send without `dedupe` creates it again. The send reports any other refusal. */
function ifQueueDeleted(reason: unknown): 'deleted' {
  if (propertyOf(reason, 'code') !== 'ENGINE_REFUSED') throw reason;
  return 'deleted';
}

/** Restores the attempts of a retry, and removes the headers that a later retry or a redrive must not inherit. */
function withAttempts(delivery: Delivery): Delivery {
  const headers = new Map(delivery.headers);
  const retry = /^(\d{1,9}) (\d{1,9}) (\d{1,15})$/.exec(fromUtf8(headers.get(RETRY_HEADER) ?? utf8('')));
  for (const name of [RETRY_HEADER, HEADER.jobId, HEADER.notBefore]) headers.delete(name);
  if (retry === null) return { ...delivery, headers };
  const [attempt = 1, count = 0, firstMs = 0] = retry.slice(1).map(Number);
  // The store counts only the deliveries of this job, which has been retried in place if a send failed.
  const failures = delivery.failures ?? { count, firstMs };
  return { ...delivery, headers, attempt: attempt + delivery.attempt - 1, failures };
}
