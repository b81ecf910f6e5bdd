import type { BusEngine, ClaimedJob, JobDemand, JobWorker, OutgoingMessage, EngineQueue } from '@trunkline/bus/engine';
import { type Link, fromUtf8, utf8 } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import { JobExchange, apiByKey } from '@trunkline/kafka-protocol';

export const DEMAND: JobDemand = { count: 100, bytes: 1_000_000, perKeyMax: 1 };
export const NEVER = new AbortController().signal;

export async function openQueue(engine: BusEngine, channel: string, partitions?: number): Promise<EngineQueue> {
  return (await engine.capabilities.jobs!.open({ channel, isWork: true, ...(partitions && { partitions }) }))!;
}

export const join = (queue: EngineQueue): Promise<JobWorker> => queue.join({ onRevoked: () => {} });

export function job(channel: string, value: string, more: { id?: string; key?: string; partition?: number } = {}) {
  const { id, key, partition = 0 } = more;
  const headers = new Map(id === undefined ? [] : [['tl-job-id', utf8(id)]]);
  return { channel, partition, value: utf8(value), headers, ...(key && { key: utf8(key) }) } as OutgoingMessage;
}

export const valueOf = ({ record }: Pick<ClaimedJob, 'record'>): string => fromUtf8(record.value!);
export const leaseOf = ({ record, token }: ClaimedJob) => ({ partition: record.partition, token });
export const completed = (claimed: ClaimedJob) => ({ ...leaseOf(claimed), kind: 'complete' as const });

/** Claims and completes jobs until `signal` is aborted, and repeats rejected calls as the bus does. */
export async function work(worker: JobWorker, signal: AbortSignal, onJob: (job: ClaimedJob) => void, demand = DEMAND) {
  while (!signal.aborted) {
    const { jobs = [], code }: { jobs?: readonly ClaimedJob[]; code?: string } = await worker
      .claim(demand, signal)
      .catch((error) => error);
    if (code === 'CLOSED') return; // A failed test never aborts the signal, and this loop would starve its process.
    jobs.forEach(onJob);
    const settlements = jobs.map((one) => ({ ...completed(one), result: one.record.value! }));
    const settle = () => worker.settle(settlements);
    if (jobs.length > 0) await settle().catch(settle);
  }
}

/** A TCP network that counts requests, and can lose what the broker sends on the connections of the job store. */
export class JobNetwork extends NodeNetwork {
  /** The API of each write. */
  readonly requests: string[] = [];
  /** The open connections that have carried a JobExchange. */
  readonly links = new Set<Link>();
  /** The first response that has this text is lost, and closes its connection. */
  cutsAt: string | undefined;
  readonly #silenced = new WeakSet<Link>();

  /** Nothing arrives on the open connections from now on. */
  silence(): void {
    for (const link of this.links) this.#silenced.add(link);
  }

  count(api: string): number {
    return this.requests.filter((name) => name === api).length;
  }

  override async connect(...args: Parameters<NodeNetwork['connect']>): Promise<Link> {
    const link = await super.connect(...args);
    const [open, write] = [link.open.bind(link), link.write.bind(link)];
    link.write = (chunks) => {
      const key = Buffer.concat(chunks).readInt16BE(4);
      this.requests.push(apiByKey(key)?.name ?? '');
      if (key === JobExchange.key) this.links.add(link);
      write(chunks);
    };
    link.open = (events) =>
      open({
        drained: () => events.drained(),
        closed: (reason) => {
          this.links.delete(link);
          events.closed(reason);
        },
        data: (bytes) => {
          if (this.#silenced.has(link)) return;
          if (this.cutsAt === undefined || !Buffer.from(bytes).includes(this.cutsAt)) return events.data(bytes);
          this.cutsAt = undefined;
          link.destroy();
        },
      });
    return link;
  }
}
