import { afterAll, beforeAll } from '@jest/globals';
import type { Bus } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { until } from '@trunkline/test-support';
import type { DeadLetterScan } from '../src/dead-letters/api-types.js';
import type { JobDetails, JobStateName, QueueDetails, QueueStats, ScheduleStats } from '../src/queues/api-types.js';
import { type TestConsole, startBus, startTestConsole } from './console-client.js';

export const WAIT_MS = 60_000;

/** An app, and a console that shares its bus, as the Nest module does. They run for all tests of the enclosing block. */
export class OperationsFixture {
  app!: Bus;
  engine!: BusEngine;
  api!: TestConsole;

  constructor(createEngine: () => BusEngine | Promise<BusEngine>) {
    beforeAll(async () => {
      this.engine = await createEngine();
      this.app = await startBus(this.engine, { service: 'shop', announcements: { intervalMs: 500 } });
      this.api = await startTestConsole({ bus: this.app, engine: this.engine });
    }, 2 * WAIT_MS);
    afterAll(async () => {
      await this.api.close();
      await this.app.close();
    }, WAIT_MS);
  }

  /** Waits until the statistics of a queue satisfy `isReady`. */
  stats(name: string, isReady: (stats: QueueStats & Partial<ScheduleStats>) => boolean = () => true) {
    const check = async () => {
      const { stats } = await this.api.get<QueueDetails>(`/queues/${name}`);
      if (!isReady(stats)) throw new Error(JSON.stringify(stats));
      return stats;
    };
    return until(`the statistics of ${name}`, check, WAIT_MS);
  }

  /** Waits until a job is in `state`. */
  job(queue: string, id: string, state: JobStateName) {
    const check = async () => {
      const details = await this.api.get<JobDetails>(`/queues/${queue}/job?id=${encodeURIComponent(id)}`);
      return details.job.state === state && details;
    };
    return until(`job ${id} is ${state}`, check, WAIT_MS);
  }

  /** The result of a complete scan. */
  async scan(params: Record<string, string>) {
    let last: DeadLetterScan | undefined;
    for await (last of this.api.events<DeadLetterScan>(`/dead-letters/scan?${new URLSearchParams(params).toString()}`));
    return last!;
  }

  /** Waits until a group has `count` open dead letters. */
  openLetters(group: string, count: number) {
    const check = async () => {
      const scan = await this.scan({ group });
      return scan.open === count && scan;
    };
    return until(`${group} has ${count} open dead letters`, check, WAIT_MS);
  }
}
