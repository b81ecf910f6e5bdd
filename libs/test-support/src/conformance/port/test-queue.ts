import { expect } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import {
  type ClaimedJob,
  JOB_HEADER,
  type JobDemand,
  type JobRetention,
  type JobSettlement,
  type JobWorker,
  type LeaseReference,
  type OutgoingMessage,
  type EngineQueue,
} from '@trunkline/bus/engine';
import { type Kit, WAIT_MS, bytesOf, message, textOf } from '../kit.js';

type JobHeaders = { readonly [Name in keyof typeof JOB_HEADER]?: string | number };
type Outcome = JobSettlement extends infer Each ? (Each extends unknown ? Omit<Each, 'token'> : never) : never;

export const ERROR = { code: 'HANDLER_FAILED', text: 'no "route" to ☃' };
export const NO_JOBS = { delayed: 0, waiting: 0, running: 0, retrying: 0, completed: 0, failed: 0, cancelled: 0 };
/** Users' text: separators, Unicode and Redis hash tags. In the order of their UTF-8, which is not that of UTF-16. */
export const NAMES = ['a', 'a\0b', 'a:b', 'a{b}:c', '{b}', 'é', '\uFB01', '😀'] as const;
export const YEAR_MS = 365 * 86_400_000;

export function leaseOf({ token, record }: ClaimedJob): LeaseReference {
  return { partition: record.partition, token };
}

export function valuesOf(jobs: readonly ClaimedJob[]): (string | undefined)[] {
  return jobs.map(({ record }) => textOf(record.value));
}

/** A worker with an engine of its own. */
export class TestWorker {
  constructor(
    readonly port: JobWorker,
    /** The tokens that were reported as revoked. */
    readonly revoked: readonly number[],
  ) {}

  async claim(demand: Partial<JobDemand> = {}, signal = AbortSignal.timeout(WAIT_MS)): Promise<readonly ClaimedJob[]> {
    return (await this.port.claim({ count: 100, bytes: 1 << 20, perKeyMax: 1, ...demand }, signal)).jobs;
  }

  async claimOne(demand: Partial<JobDemand> = {}): Promise<ClaimedJob> {
    const jobs = await this.claim({ ...demand, count: 1 });
    expect(jobs).toHaveLength(1);
    return jobs[0]!;
  }

  settle(job: ClaimedJob, outcome: Outcome = { kind: 'complete' }): Promise<void> {
    return this.port.settle([{ ...outcome, ...leaseOf(job) }]);
  }
}

/** A new queue, as a process without workers sees it. */
export class TestQueue {
  private constructor(
    private readonly kit: Kit,
    readonly engine: BusEngine,
    readonly channel: string,
    readonly port: EngineQueue,
  ) {}

  static async open(kit: Kit, channel = kit.name('jobs'), partitions?: number): Promise<TestQueue> {
    const engine = await kit.engine();
    const port = await engine.capabilities.jobs!.open({ channel, isWork: true, ...(partitions && { partitions }) });
    return new TestQueue(kit, engine, channel, port!);
  }

  /** A value of the form `key:rest` has a key. */
  send(value: string, options: JobHeaders = {}, partition = 0): Promise<void> {
    return this.engine.publish([this.#message(value, options, partition)]);
  }

  /** Sends jobs in one call, and resolves with what became of each. */
  async admit(...jobs: readonly JobHeaders[]): Promise<(string | undefined)[]> {
    const admissions: (string | undefined)[] = jobs.map(() => undefined);
    const messages = jobs.map((options, at): OutgoingMessage => ({
      ...this.#message('job', options, 0),
      onAdmission: (admission) => void (admissions[at] = admission),
    }));
    await this.engine.publish(messages);
    return admissions;
  }

  async join(retention?: JobRetention, leaseMs?: number): Promise<TestWorker> {
    const { port } = await TestQueue.open(this.kit, this.channel);
    const revoked: number[] = [];
    return new TestWorker(
      await port.join({ retention, leaseMs, onRevoked: (_, token) => revoked.push(token) }),
      revoked,
    );
  }

  finished(id: string): ReturnType<EngineQueue['finished']> {
    return this.port.finished(id, AbortSignal.timeout(WAIT_MS));
  }

  watch(id: string, seen?: Parameters<EngineQueue['watch']>[1]): ReturnType<EngineQueue['watch']> {
    return this.port.watch(id, seen, AbortSignal.timeout(WAIT_MS));
  }

  async counts(): Promise<typeof NO_JOBS> {
    return (await this.port.stats()).counts;
  }

  #message(value: string, options: JobHeaders, partition: number): OutgoingMessage {
    const names = Object.keys(options) as (keyof JobHeaders)[];
    const headers = new Map(names.map((name) => [JOB_HEADER[name], bytesOf(String(options[name]))]));
    const key = value.includes(':') && { keyText: value.split(':')[0]! };
    return message(this.channel, value, { headers, partition, ...key });
  }
}
