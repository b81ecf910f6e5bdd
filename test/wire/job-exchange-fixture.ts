import { type Uuid, fromUtf8, utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import * as apis from '@trunkline/kafka-protocol';
import { RecordBatch, buildBatch } from '@trunkline/kafka-records';
import { type LinkClient, until } from '@trunkline/test-support';
import type { Sender } from './data-fixture.js';

type Operation = Partial<apis.EncodableJobCall>;

export const QUEUE = 'mail';
export const WORKER = 'AAAAAAAAAAAAAAAAAAAAAg' as Uuid;
export const OTHER_WORKER = 'AAAAAAAAAAAAAAAAAAAAAw' as Uuid;

export async function createQueue(sender: Sender): Promise<void> {
  const configs = [{ name: 'trunkline.job.store', value: 'true' }];
  const topics = [{ name: QUEUE, numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
  await sender.send(apis.CreateTopics, 7, { topics, timeoutMs: 5_000 });
}

interface Job {
  value: string;
  key?: string;
  id?: string;
  tenant?: string;
  pad?: number;
}

export async function enqueue(sender: Sender, ...jobs: Job[]) {
  const records = jobs.map(({ value, key, id, tenant, pad }) => ({
    value: utf8(value),
    key: key === undefined ? null : utf8(key),
    headers: [
      ...(id === undefined ? [] : [{ key: 'tl-job-id', value: utf8(id) }]),
      ...(tenant === undefined ? [] : [{ key: 'tl-tenant', value: utf8(tenant) }]),
      ...(pad === undefined ? [] : [{ key: 'pad', value: new Uint8Array(pad) }]),
    ],
    timestampMs: 1,
  }));
  const topicData = [{ name: QUEUE, partitionData: [{ index: 0, records: buildBatch(records, { crc32c }) }] }];
  const { responses } = await sender.send(apis.Produce, 9, { acks: -1, timeoutMs: 5_000, topicData });
  return responses[0]!.partitionResponses[0]!;
}

export const join = (fields = {}): Operation => ({
  join: {
    workerId: WORKER,
    epoch: 1,
    leaseMs: 10_000,
    disconnectGraceMs: 500,
    abortsWithinGrace: true,
    lostClaims: [],
    retention: null,
    ...fields,
  },
});

export const claim = (fields = {}): Operation => ({
  claim: {
    workerId: WORKER,
    epoch: 1,
    number: 1,
    count: 100,
    maxBytes: 1_000_000,
    perKeyMax: 1,
    kinds: [''],
    ignoresKeys: false,
    waits: true,
    ...fields,
  },
});

export const errorOf = ({ errorCode }: { errorCode: number }) => apis.errorName(errorCode);

export function valuesOf({ records }: apis.DecodedJobResult): string[] {
  if (records === null) return [];
  return [...RecordBatch.parse(records, 0).records(undefined)].map(({ value }) => fromUtf8(value!));
}

/** A session that sends each call in a request of its own. */
export class RawSession {
  readonly results = new Map<number, apis.DecodedJobResult[]>();
  /** The errors of whole responses. */
  readonly errors: string[] = [];
  #sequence = 0;
  #lastId = 0;
  #inFlight = 0;

  constructor(readonly client: LinkClient) {}

  /** Starts the calls, and returns the id of the first. */
  start(...operations: Operation[]): number {
    const first = this.#lastId + 1;
    this.#send(operations.map((operation) => ({ callId: ++this.#lastId, topic: QUEUE, partition: 0, ...operation })));
    return first;
  }

  cancel(callId: number): void {
    this.#send([], [callId]);
  }

  call(operation: Operation): Promise<apis.DecodedJobResult> {
    return this.next(this.start(operation));
  }

  async next(callId: number): Promise<apis.DecodedJobResult> {
    await until(`call ${callId} has a result`, () => {
      if (this.results.get(callId)?.length) return true;
      if (this.#inFlight === 0) this.#send([]);
      return false;
    });
    return this.results.get(callId)!.shift()!;
  }

  async counts(): Promise<Record<string, number>> {
    const { counts, workers } = (await this.call({ stats: {} })).stats!;
    return { waiting: counts[1]!, running: counts[2]!, workers };
  }

  #send(calls: apis.EncodableJobCall[], cancels: number[] = []): void {
    this.#inFlight += 1;
    this.client.send(apis.JobExchange, 0, { sequence: this.#sequence++, maxWaitMs: 30_000, calls, cancels }).then(
      (response) => {
        this.#inFlight -= 1;
        if (response.errorCode !== 0) this.errors.push(errorOf(response));
        for (const one of response.results)
          this.results.set(one.callId, [...(this.results.get(one.callId) ?? []), one]);
      },
      () => {},
    );
  }
}
