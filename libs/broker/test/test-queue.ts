import {
  JOB_HEADER,
  type JobClaim,
  type JobHistory,
  type JobSettlement,
  type Now,
  PURGEABLE_STATES,
} from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { CreateTopics, DeleteRecords, errorName, IncrementalAlterConfigs, Produce } from '@trunkline/kafka-protocol';
import { type BatchOptions, buildBatch, type NewRecord } from '@trunkline/kafka-records';
import type { Broker } from '../src/broker.js';
import type { JobLeader } from '../src/jobs/job-leader.js';
import type { JobOperations, JobPartition } from '../src/jobs/job-partition.js';
import type { Partition } from '../src/replica/partition.js';
import type { SendRequest } from './requests.js';

export interface TestJob {
  readonly value: string;
  readonly id?: string;
  readonly key?: string;
  readonly dueAtMs?: number;
  readonly expiresAtMs?: number;
  readonly ifExists?: string;
  readonly maxWaiting?: number;
  readonly timestampMs?: number;
  readonly history?: JobHistory;
  readonly tenant?: string;
  readonly set?: string;
}

export const YEAR_MS = 365 * 86_400_000;

export function recordOf({
  value,
  id,
  key,
  dueAtMs,
  expiresAtMs,
  ifExists,
  maxWaiting,
  history,
  tenant,
  set,
  timestampMs = Date.now(),
}: TestJob): NewRecord {
  const options = Object.entries({
    [JOB_HEADER.id]: id,
    [JOB_HEADER.tenant]: tenant,
    [JOB_HEADER.set]: set,
    [JOB_HEADER.dueAt]: dueAtMs,
    [JOB_HEADER.expiresAt]: expiresAtMs,
    [JOB_HEADER.ifExists]: ifExists,
    [JOB_HEADER.maxWaiting]: maxWaiting,
    [JOB_HEADER.history]: history && JSON.stringify(history),
  });
  const headers = options.flatMap(([name, text]) =>
    text === undefined ? [] : [{ key: name, value: utf8(`${text}`) }],
  );
  return { value: utf8(value), key: key === undefined ? null : utf8(key), headers, timestampMs };
}

/** Partition 0 of a queue, used through the interface of the request handlers. */
export class TestQueue {
  #claims = 0;

  /** `node` returns the broker that is expected to lead the queue. */
  constructor(
    private readonly node: () => { readonly broker: Broker; readonly send: SendRequest },
    readonly name: string = 'q',
  ) {}

  get partition(): Partition {
    return this.node().broker.components.replicas.mustFind(this.name, 0);
  }

  get problems(): readonly string[] {
    return this.node()
      .broker.problems()
      .map(({ message }) => message);
  }

  async create(configs: Readonly<Record<string, string>> = {}, brokerIds?: readonly number[]): Promise<void> {
    const topic = {
      name: this.name,
      numPartitions: brokerIds ? -1 : 1,
      replicationFactor: -1,
      assignments: brokerIds ? [{ partitionIndex: 0, brokerIds }] : [],
      configs: Object.entries({ 'trunkline.job.store': 'true', ...configs }).map(([name, value]) => ({ name, value })),
    };
    const { topics } = await this.node().send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
    check(topics[0]!);
  }

  /** Null deletes the config. */
  async configure(name: string, value: string | null): Promise<void> {
    const configs = [{ name, value, configOperation: value === null ? 1 : 0 }];
    const resources = [{ resourceType: 2, resourceName: this.name, configs }];
    check((await this.node().send(IncrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0]!);
  }

  /** Produces one batch, and resolves with its first offset. */
  async add(
    jobs: readonly TestJob[],
    options: Partial<BatchOptions> & { readonly acks?: number } = {},
  ): Promise<number> {
    const records = buildBatch(jobs.map(recordOf), { crc32c, codecs: compression, ...options });
    const topicData = [{ name: this.name, partitionData: [{ index: 0, records }] }];
    const request = { transactionalId: null, acks: options.acks ?? -1, timeoutMs: 10_000, topicData };
    const { responses } = await this.node().send(Produce, 9, request);
    return Number(check(responses[0]!.partitionResponses[0]!).baseOffset);
  }

  async deleteRecords(offset: number): Promise<void> {
    const topics = [{ name: this.name, partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }];
    check((await this.node().send(DeleteRecords, 2, { topics, timeoutMs: 10_000 })).topics[0]!.partitions[0]!);
  }

  /** Runs a retention check, and resolves once the queue has acted on it. */
  async applyRetention(nowMs: number = Date.now()): Promise<void> {
    const { log } = this.partition;
    const leader = (await this.jobs()) as JobLeader;
    const { onExpired } = log;
    let expiring: Promise<void> | undefined;
    log.onExpired = (segments) => void (expiring = leader.expire(segments));
    await log.applyRetention(nowMs).finally(() => (log.onExpired = onExpired));
    await expiring;
  }

  async jobs(): Promise<JobPartition> {
    return this.node().broker.components.jobs.find(this.partition);
  }

  /** Runs an operation, and waits for its commit. */
  async run<T>(operation: (jobs: JobOperations, now: Now) => T): Promise<T> {
    const jobs = await this.jobs();
    const result = await jobs.run(operation);
    await jobs.committed();
    return result;
  }

  demand(overrides: Partial<JobClaim> = {}): JobClaim {
    return {
      worker: 'w',
      number: ++this.#claims,
      leaseMs: 60_000,
      count: 1_000,
      bytes: 1 << 30,
      perKeyMax: 1,
      ...overrides,
    };
  }

  async claim(overrides: Partial<JobClaim> = {}) {
    const leases = await this.run((jobs, now) => jobs.claim(this.demand(overrides), now));
    const records = await (await this.jobs()).readRecords(leases.map(({ payload }) => payload));
    return leases.map((lease, at) => ({ ...lease, record: records[at], value: textOf(records[at]?.value) }));
  }

  settle(...settlements: readonly JobSettlement[]): Promise<boolean[]> {
    return this.run((jobs, now) => settlements.map((settlement) => jobs.settle(settlement, now)));
  }

  /** Completes every job that can start, and resolves with their values. */
  async drain(): Promise<(string | undefined)[]> {
    const values = [];
    for (let leases = await this.claim(); leases.length > 0; leases = await this.claim()) {
      values.push(...leases.map(({ value }) => value));
      await this.settle(...leases.map(({ token }) => ({ token, kind: 'complete' as const })));
    }
    return values;
  }

  async lookup(id: string) {
    const job = await this.run((jobs) => jobs.lookup(id));
    if (job === undefined) return undefined;
    const jobs = await this.jobs();
    const [record] = job.payload === undefined ? [] : await jobs.readRecords([job.payload]);
    const report = await jobs.readReport({ job, outputs: [] });
    return { ...job, ...report?.job, record, value: textOf(record?.value), result: textOf(report?.result) };
  }

  /** The first page of a job's output, each item after its attempt. */
  async output(id: string): Promise<string[]> {
    const report = (await this.run((jobs) => jobs.report(id)))!;
    const { outputs } = (await (await this.jobs()).readReport(report))!;
    return outputs.map(({ attempt, value }) => `${attempt} ${fromUtf8(value)}`);
  }

  /** The states that have jobs. */
  async counts(): Promise<Record<string, number>> {
    const { counts } = await this.run((jobs, now) => jobs.stats(now));
    return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
  }
}

function textOf(bytes: Uint8Array | null | undefined): string | undefined {
  return bytes ? fromUtf8(bytes) : undefined;
}

function check<T extends { readonly errorCode: number; readonly errorMessage?: string | null }>(response: T): T {
  if (response.errorCode !== 0) throw new Error(`${errorName(response.errorCode)}: ${response.errorMessage}`);
  return response;
}

export function purge(partition: JobPartition, includesDelayed: boolean): Promise<number> {
  const { endOffset } = partition.partition.log;
  const states = PURGEABLE_STATES.filter((state) => state !== 'delayed' || includesDelayed);
  return partition.inSlices((jobs, now, countMax) => jobs.purge({ states }, now, countMax, endOffset));
}

export function jobsOf(count: number, job: (index: number) => TestJob): TestJob[] {
  return Array.from({ length: count }, (_, index) => job(index));
}
