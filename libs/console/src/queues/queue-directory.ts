import type { EngineQueue } from '@trunkline/bus/engine';
import { hasRole } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import { HttpError, notListed } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { QueueDetails, QueueList, QueueStats, ScheduleStats, WorkerView } from './api-types.js';
import { allWithTrackedDelays, withTrackedDelays } from './delayed-counts.js';
import { JobInspectors } from './job-inspectors.js';
import { LogBackend, needsJobStore } from './log-backend.js';
import { postponedWait } from './limit-waits.js';
import type { QueueBackend } from './queue-backend.js';
import { QueueMessages } from './queue-messages.js';
import { StoredBackend } from './stored-backend.js';
import { type QueueFacts, backlogReasons } from './wait-reasons.js';

/** Finds queues on either store, and combines their statistics with what their workers announce. */
export class QueueDirectory {
  readonly #inspectors: JobInspectors;
  readonly #messages: QueueMessages;

  constructor(
    private readonly context: ConsoleContext,
    private readonly inventory: Inventory,
    private readonly services: ServiceDirectory,
    private readonly decoder: PayloadDecoder,
  ) {
    this.#inspectors = new JobInspectors(context);
    this.#messages = new QueueMessages(inventory, decoder);
  }

  async list(): Promise<QueueList> {
    const list = await this.#measured();
    return {
      ...list,
      queues: await allWithTrackedDelays(this.#inspectors, await this.inventory.cluster(), list.queues),
    };
  }

  /** Responds with 404 unless `name` is a queue or a schedule, and with 503 if that cannot be told. */
  async stats(name: string): Promise<QueueStats | ScheduleStats> {
    let stats = await this.#find(name);
    if (stats === undefined) {
      this.inventory.invalidate(); // It may have been created just now.
      stats = await this.#find(name);
    }
    if (stats === undefined) throw notListed(`queue ${name}`, await this.#whyIncomplete(name));
    return stats;
  }

  async details(name: string): Promise<QueueDetails> {
    const stats = await withTrackedDelays(this.#inspectors, await this.inventory.cluster(), await this.stats(name));
    const hosts = new Map(this.services.processes().map(({ announcement: { instance, host } }) => [instance, host]));
    const workers = this.services.handlers(name).map(({ service, instance, handler, rate }): WorkerView => {
      const { state, reason, notice, limitName, breaker, inFlight: running, settings } = handler;
      const concurrency = typeof settings['concurrency'] === 'number' ? settings['concurrency'] : undefined;
      const host = hosts.get(instance);
      return {
        service,
        instance,
        host,
        state,
        reason,
        notice,
        limitName,
        breaker,
        running,
        concurrency,
        perSecond: rate?.perSecond,
      };
    });
    const { handlers, nowMs } = await this.facts(name);
    const postponedMs = postponedWait(handlers, nowMs)?.waitMs;
    return { stats, workers, waitReasons: backlogReasons(stats, handlers, nowMs), postponedMs };
  }

  async facts(name: string): Promise<QueueFacts> {
    const stats = await this.stats(name);
    const handlers = this.services.handlers(name).map(({ handler }) => handler);
    return { stats, handlers, nowMs: this.context.clock.nowMs() };
  }

  /** Responds with 404 like {@link stats}. */
  async backend(name: string): Promise<QueueBackend> {
    await this.stats(name);
    const entry = await this.inventory.storedQueue(name);
    if (entry === undefined) return new LogBackend(this.context, this.#inspectors, this.#messages, name);
    return new StoredBackend(this.context.engine, this.decoder, entry);
  }

  async trackedBackend(name: string): Promise<QueueBackend> {
    if (!(await this.stats(name)).isTracked) this.inventory.invalidate(); // Its first job may be new.
    if ((await this.stats(name)).isTracked) return await this.backend(name);
    throw new HttpError(409, `${name} is not a tracked queue. Define it with tracked: true to address its jobs by id.`);
  }

  /** Responds with 501 for a queue of the log-based store. */
  async stored(name: string): Promise<EngineQueue> {
    if ('title' in (await this.stats(name))) throw new HttpError(409, `${name} is a schedule, not a queue.`);
    const entry = await this.inventory.storedQueue(name);
    if (entry === undefined) throw needsJobStore(name);
    return entry.stored;
  }

  async #measured(): Promise<QueueList> {
    await this.services.ready();
    const list = await this.inventory.queues();
    return { ...list, schedules: list.schedules.map((schedule) => this.#withRecurrence(schedule)) };
  }

  async #find(name: string): Promise<QueueStats | ScheduleStats | undefined> {
    const { queues, schedules } = await this.#measured();
    return [...queues, ...schedules].find((each) => each.name === name);
  }

  /** Only its group or an announcement may show that a topic is a queue. The job store lists a service's schedules. */
  async #whyIncomplete(name: string): Promise<string | undefined> {
    const [{ groupsError }, { queues }] = await Promise.all([this.inventory.cluster(), this.inventory.queues()]);
    const unread = queues.find((each) => hasRole(name, 'schedule') && hasRole(each.name, 'schedules'));
    return groupsError ?? this.services.whyIncomplete ?? unread?.groupError;
  }

  #withRecurrence(stats: ScheduleStats): ScheduleStats {
    const announced = this.services.handlers(stats.name).find(({ handler }) => handler.schedule !== undefined);
    const schedule = announced?.handler.schedule;
    return { ...stats, when: schedule?.when, nextDueAtMs: stats.nextDueAtMs ?? schedule?.nextAtMs };
  }
}
