import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { QueueDetails, QueueList, QueueStats, ScheduleStats, WorkerView } from './api-types.js';
import { allWithTrackedDelays, withTrackedDelays } from './delayed-counts.js';
import type { JobInspectors } from './job-inspectors.js';

/** Combines the statistics of queues with what their workers announce. */
export class QueueDirectory {
  constructor(
    private readonly inventory: Inventory,
    private readonly services: ServiceDirectory,
    private readonly inspectors: JobInspectors,
  ) {}

  async list(): Promise<QueueList> {
    const { queues, schedules } = await this.#measured();
    return { queues: await allWithTrackedDelays(this.inspectors, await this.inventory.cluster(), queues), schedules };
  }

  /** Responds with 404 unless `name` is a queue or a schedule. */
  async stats(name: string): Promise<QueueStats | ScheduleStats> {
    let stats = await this.#find(name);
    if (stats === undefined) {
      this.inventory.invalidate(); // It may have been created just now.
      stats = await this.#find(name);
    }
    if (stats === undefined) throw new HttpError(404, `There is no queue ${name}.`);
    return stats;
  }

  async details(name: string): Promise<QueueDetails> {
    const stats = await withTrackedDelays(this.inspectors, await this.stats(name));
    const hosts = new Map(this.services.processes().map(({ announcement: { instance, host } }) => [instance, host]));
    const workers = this.services.handlers(name).map(({ service, instance, handler, rate }): WorkerView => {
      const { state, reason, inFlight: running, settings } = handler;
      const concurrency = typeof settings['concurrency'] === 'number' ? settings['concurrency'] : undefined;
      const host = hosts.get(instance);
      return { service, instance, host, state, reason, running, concurrency, perSecond: rate?.perSecond };
    });
    return { stats, workers };
  }

  async requireTracked(name: string): Promise<QueueStats> {
    const stats = await this.stats(name);
    if (stats.isTracked) return stats;
    throw new HttpError(409, `${name} is not a tracked queue. Define it with tracked: true to address its jobs by id.`);
  }

  async #measured(): Promise<QueueList> {
    await this.services.ready();
    const { queues, schedules } = await this.inventory.queues();
    return { queues, schedules: schedules.map((schedule) => this.#withRecurrence(schedule)) };
  }

  async #find(name: string): Promise<QueueStats | ScheduleStats | undefined> {
    const { queues, schedules } = await this.#measured();
    return [...queues, ...schedules].find((each) => each.name === name);
  }

  #withRecurrence(stats: ScheduleStats): ScheduleStats {
    const announced = this.services.handlers(stats.name).find(({ handler }) => handler.schedule !== undefined);
    const schedule = announced?.handler.schedule;
    return { ...stats, when: schedule?.when, nextDueAtMs: stats.nextDueAtMs ?? schedule?.nextAtMs };
  }
}
