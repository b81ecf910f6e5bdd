import { TrunklineError } from '@trunkline/bus/engine';
import { asError } from '@trunkline/kernel';
import type { Redis } from 'ioredis';
import type { SourceClient } from './connection.js';

/** A delayed job's score is its due time times this, plus a counter. */
const DELAY_SCORE_FACTOR = 2 ** 12;
/** A prioritized job's score is its priority times this, plus a counter. */
const PRIORITY_SCORE_FACTOR = 2 ** 32;
/** BullMQ 4 puts wake-up markers among the ids of waiting jobs. */
const MARKER_PREFIX = '0:';
const CONCURRENT_READS = 500;

/** A waiting or delayed job, without its data. */
export interface SourceJob {
  readonly id: string;
  readonly name: string;
  readonly createdAtMs: number;
  /** 0 is for a job without a priority, which BullMQ runs first. */
  readonly priority: number;
  readonly dueAtMs: number | undefined;
  /** 0, unless an earlier run has left it. */
  readonly finishedAtMs: number;
  readonly dataBytes: number;
  readonly attemptsMade: number;
  readonly attempts: unknown;
  readonly backoff: unknown;
  /**
   * Whether BullMQ holds a later job, which it would add when this one has finished. That happens with its
   * deduplication option `keepLastIfActive`.
   */
  readonly hasSuccessor: boolean;
}

/** How many jobs, or schedulers, an import does not copy. */
export interface LeftCounts {
  readonly active: number;
  readonly failed: number;
  readonly completed: number;
  /** Parents and children. */
  readonly flowJobs: number;
  readonly repeatableJobs: number;
  readonly schedulers: number;
}

export interface SourceSnapshot {
  /** The available jobs in the order in which BullMQ would start them, and then the others by due time. */
  readonly jobs: readonly SourceJob[];
  readonly left: LeftCounts;
  /**
   * The number of waiting jobs whose priority the import cannot read, because Bull, unlike BullMQ, stores priorities in
   * another format.
   */
  readonly unreadPriorities: number;
}

interface Entry {
  readonly id: string;
  readonly priority?: number;
  readonly dueAtMs?: number;
}

/** Reads a queue of BullMQ from its Redis keys. It sends no command that writes. */
export class BullMqSource {
  /** `<prefix>:<name>`, which starts each of the queue's keys. */
  readonly label: string;

  constructor(
    private readonly client: SourceClient,
    private readonly prefix: string,
    private readonly name: string,
  ) {
    this.label = `${prefix}:${name}`;
  }

  async exists(): Promise<boolean> {
    return (await this.#read(() => this.client.exists(this.#key('meta'), this.#key('id')))) > 0;
  }

  /** Changes whenever the queue may have another job to import. It takes a constant number of commands. */
  version(): Promise<string> {
    const { client } = this;
    return this.#read(async () => {
      const [active, lastEvents, ...counts] = await Promise.all([
        client.lrange(this.#key('active'), 0, -1),
        client.xrevrange(this.#key('events'), '+', '-', 'COUNT', 1),
        client.get(this.#key('id')), // It also counts jobs that have their own ids.
        ...['wait', 'paused'].map((list) => client.llen(this.#key(list))),
        ...['prioritized', 'delayed', 'failed', 'repeat'].map((set) => client.zcard(this.#key(set))),
      ]);
      // A lock expires without an event.
      const locks = active.length === 0 ? 0 : await client.exists(active.map((id) => this.#key(`${id}:lock`)));
      return [lastEvents[0]?.[0], active.length, locks, ...counts].join();
    });
  }

  async snapshot(nowMs: number): Promise<SourceSnapshot> {
    const { entries, counts, unreadPriorities } = await this.#read(() => this.#index());
    const jobs: SourceJob[] = [];
    const left = { ...counts, repeatableJobs: 0 };
    for (let at = 0; at < entries.length; at += CONCURRENT_READS) {
      const step = entries.slice(at, at + CONCURRENT_READS);
      for (const job of await this.#read(() => Promise.all(step.map((entry) => this.#job(entry))))) {
        if (typeof job === 'string') left[job] += 1;
        else if (job !== undefined) jobs.push(job);
      }
    }
    const isLater = ({ dueAtMs = 0 }: SourceJob): boolean => dueAtMs > nowMs;
    const available = jobs.filter((job) => !isLater(job)).sort((a, b) => a.priority - b.priority);
    return { jobs: [...available, ...jobs.filter(isLater)], left, unreadPriorities };
  }

  /** The JSON of each job, or null for one that has finished, or was removed or replaced, since the snapshot. */
  data(jobs: readonly SourceJob[]): Promise<(Uint8Array | null)[]> {
    const dataOf = async ({ id, createdAtMs, finishedAtMs }: SourceJob): Promise<Uint8Array | null> => {
      const [data = null, timestamp, finishedOn] = await this.client.hmgetBuffer(
        this.#key(id),
        'data',
        'timestamp',
        'finishedOn',
      );
      return count(finishedOn?.toString()) <= finishedAtMs && count(timestamp?.toString()) === createdAtMs
        ? data
        : null;
    };
    return this.#read(() => Promise.all(jobs.map(dataOf)));
  }

  /** How many workers can take jobs, by the names of their connections. Undefined if the server does not list them. */
  async workers(): Promise<number | undefined> {
    const { client } = this;
    if ((await this.#read(() => client.hexists(this.#key('meta'), 'paused'))) === 1) return 0;
    const name = `${this.prefix}:${Buffer.from(this.name).toString('base64')}`;
    const count = async (server: Redis): Promise<number> => {
      const lines = String(await server.client('LIST')).split('\n');
      const local = lines.filter((line) => line.includes(` db=${server.options.db ?? 0} `));
      return local.filter((line) => line.includes(` name=${name} `) || line.includes(` name=${name}:w:`)).length;
    };
    const counts = await Promise.all(('nodes' in client ? client.nodes('master') : [client]).map(count)).catch(
      () => undefined, // Managed servers and ACLs often deny the command.
    );
    return counts?.reduce((total, each) => total + each, 0);
  }

  /** One transaction, so that a job that changes its state is seen exactly once. */
  async #index(): Promise<{ entries: Entry[]; counts: Omit<LeftCounts, 'repeatableJobs'>; unreadPriorities: number }> {
    const key = (suffix: string): string => this.#key(suffix);
    const replies = await this.client
      .multi()
      .lrange(key('active'), 0, -1)
      .lrange(key('paused'), 0, -1)
      .lrange(key('wait'), 0, -1)
      .zrange(key('prioritized'), '0', '-1', 'WITHSCORES')
      .zrange(key('delayed'), '0', '-1', 'WITHSCORES')
      .zcard(key('failed'))
      .zcard(key('completed'))
      .zcard(key('waiting-children'))
      .zcard(key('repeat'))
      .zcard(key('priority'))
      .exec();
    const values = replies!.map(([error, value]) => {
      if (error !== null) throw error;
      return value;
    });
    const [paused, wait, prioritized, delayed] = values.slice(1, 5) as [string[], string[], unknown[], unknown[]];
    const [failed, completed, flowJobs, schedulers] = values.slice(5) as [number, number, number, number];
    // An active job without a lock has lost its worker. BullMQ would run it first, but may never be started again.
    const started = values[0] as string[];
    const locks = await Promise.all(started.map((id) => this.client.exists(key(`${id}:lock`))));
    const ends = await Promise.all(started.map((id) => this.client.hexists(key(id), 'finishedOn')));
    const stalled = started.filter((_, at) => locks[at] === 0 && ends[at] === 0);
    const active = started.length - stalled.length;
    // Workers take jobs from the end of a list.
    const waiting = [...wait, ...paused, ...stalled].reverse().filter((id) => !id.startsWith(MARKER_PREFIX));
    const entries = [
      ...waiting.map((id) => ({ id, priority: 0 })),
      ...scored(prioritized).map(({ id, score }) => ({ id, priority: Math.floor(score / PRIORITY_SCORE_FACTOR) })),
      ...scored(delayed).map(({ id, score }) => ({ id, dueAtMs: Math.floor(score / DELAY_SCORE_FACTOR) })),
    ];
    return {
      entries,
      counts: { active, failed, completed, flowJobs, schedulers },
      unreadPriorities: values[9] as number,
    };
  }

  /** Undefined for an id whose job was removed. */
  async #job({ id, priority, dueAtMs }: Entry): Promise<SourceJob | 'flowJobs' | 'repeatableJobs' | undefined> {
    const key = this.#key(id);
    const [fields, dataBytes, childKeys] = await Promise.all([
      this.client.hmget(
        key,
        'name',
        'timestamp',
        'priority',
        'opts',
        'parentKey',
        'rjk',
        'atm',
        'attemptsMade',
        'finishedOn',
        'deid',
      ),
      this.client.hstrlen(key, 'data'),
      this.client.exists(['dependencies', 'processed', 'failed', 'unsuccessful'].map((each) => `${key}:${each}`)),
    ]);
    const [name, timestamp, ownPriority, opts, parentKey, scheduler, made, madeBefore5, finishedOn, dedupeId] = fields;
    if (dataBytes === 0) return undefined;
    const { repeat, attempts, backoff } = parseOptions(opts);
    if (parentKey || childKeys > 0) return 'flowJobs';
    if (scheduler || repeat) return 'repeatableJobs';
    return {
      id,
      name: name ?? '',
      createdAtMs: count(timestamp),
      priority: priority ?? count(ownPriority),
      dueAtMs,
      finishedAtMs: count(finishedOn),
      dataBytes,
      attemptsMade: count(made ?? madeBefore5),
      attempts,
      backoff,
      hasSuccessor: Boolean(dedupeId) && (await this.client.exists(this.#key(`dn:${dedupeId}`))) === 1,
    };
  }

  #key(suffix: string): string {
    return `${this.label}:${suffix}`;
  }

  async #read<T>(commands: () => Promise<T>): Promise<T> {
    try {
      return await commands();
    } catch (cause) {
      const reason = this.client.status === 'ready' ? asError(cause).message : 'the connection to its Redis is lost';
      throw new TrunklineError('ENGINE_UNAVAILABLE', `cannot read the BullMQ queue ${this.label}: ${reason}`, {
        cause,
      });
    }
  }
}

/** RESP2 returns members and scores in one flat array, and RESP3 returns pairs. */
function scored(reply: readonly unknown[]): { id: string; score: number }[] {
  const flat = reply.flat();
  return Array.from({ length: flat.length / 2 }, (_, at) => ({
    id: String(flat[2 * at]),
    score: Number(flat[2 * at + 1]),
  }));
}

function count(field: string | null | undefined): number {
  const value = Math.floor(Number(field));
  return Number.isSafeInteger(value) && value > 0 ? value : 0;
}

function parseOptions(text: string | null | undefined): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text ?? '{}')) as Readonly<Record<string, unknown>>;
  } catch {
    return {};
  }
}
