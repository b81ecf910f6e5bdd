import { expect } from '@jest/globals';
import { type Bus, type JobMessage, Reject, cron, json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';

export const queueOf = (name: string, kind: string) =>
  queue(name, json<string>(), {
    ...(kind.includes('tracked') && { tracked: true }),
    ...(kind === 'tracked store' && { output: json<string>() }),
  } as { tracked: true });

/** `bus` has only the rights of the row's declarations. `owner` works on the queue, and sends to it. */
interface Services {
  readonly bus: Bus;
  readonly owner: Bus;
  readonly jobs: ReturnType<typeof queueOf>;
  readonly ran: readonly string[];
}

type Declaration = 'sends' | 'reads' | 'manages' | 'sends and reads';
/** Each of the declarations must suffice by itself. `needs` lists `tracked` and `store`, if it needs those. */
type Row = [name: string, declarations: Declaration[], needs: string, run: (services: Services) => Promise<unknown>];

const LATER = { delayMs: 3_600_000 };
const hasRun = ({ ran }: Services, job: string, times = 1) =>
  until(`${job} has run`, () => ran.filter((each) => each === job).length >= times, 20_000);

export async function handle(job: string, message: JobMessage<never>): Promise<void> {
  if (job === 'poison') throw new Reject('poison');
  if (job !== 'long') return;
  await message.emit('line' as never);
  await message.saveCheckpoint(1);
  await message.progress(50);
}

async function failed({ owner, jobs }: Services, id?: string): Promise<void> {
  await owner.enqueue(jobs, 'poison', id === undefined ? {} : { id });
  await until('the dead letter', () => owner.health().lanes.some(({ deadLettered }) => deadLettered > 0), 20_000);
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
}

/** What the guides show for a queue, and the declarations that allow it. */
export const OPERATIONS: Row[] = [
  [
    'enqueue with a delay',
    ['sends'],
    '',
    async (s) => {
      await s.bus.enqueue(s.jobs, 'a', { delayMs: 50 });
      await hasRun(s, 'a');
    },
  ],
  [
    'enqueue with dedupeMs',
    ['sends'],
    'store',
    async (s) => {
      await s.bus.enqueue(s.jobs, 'a', { dedupeId: 'once', dedupeMs: 1_000 });
      await hasRun(s, 'a');
    },
  ],
  [
    'read the backlog',
    ['sends', 'reads'],
    '',
    async ({ bus, jobs }) => {
      expect(await bus.backlog(jobs)).toMatchObject({ jobs: 0 });
    },
  ],
  [
    'control a job',
    ['sends', 'reads'],
    'tracked',
    async ({ bus, owner, jobs }) => {
      for (const id of ['a', 'b']) await owner.enqueue(jobs, id, { id, ...LATER });
      expect(await bus.job(jobs, 'a').status()).toMatchObject({ state: 'delayed' });
      expect(await bus.job(jobs, 'a').runNow()).toBe(true);
      await bus.job(jobs, 'a').result();
      expect(await bus.job(jobs, 'b').cancel()).toBe(true);
      expect(await bus.job(jobs, 'b').remove()).toBe(true);
    },
  ],
  [
    'retry a failed job',
    ['reads', 'manages'],
    'tracked',
    async (s) => {
      await failed(s, 'a');
      await expect(s.bus.job(s.jobs, 'a').result()).rejects.toThrow('poison');
      expect(await s.bus.job(s.jobs, 'a').retry()).toBe(true);
      await hasRun(s, 'poison', 2);
    },
  ],
  [
    'correct a failed job',
    ['reads', 'manages'],
    'tracked store',
    async (s) => {
      await failed(s, 'a');
      await expect(s.bus.job(s.jobs, 'a').result()).rejects.toThrow('poison');
      expect(await s.bus.job(s.jobs, 'a').retry({ payload: 'fixed' })).toBe(true);
      await hasRun(s, 'fixed');
    },
  ],
  [
    'remove a failed job',
    ['reads', 'manages'],
    'tracked',
    async (s) => {
      await failed(s, 'a');
      await expect(s.bus.job(s.jobs, 'a').result()).rejects.toThrow('poison');
      expect(await s.bus.job(s.jobs, 'a').remove()).toBe(true);
    },
  ],
  [
    'watch a job',
    ['sends', 'reads'],
    'tracked store',
    async ({ bus, owner, jobs }) => {
      await owner.enqueue(jobs, 'long', { id: 'a' });
      expect(JSON.stringify(await all(bus.job(jobs, 'a').watch()))).toContain('"line"');
    },
  ],
  [
    'count and list jobs',
    ['sends', 'reads', 'manages'],
    'tracked',
    async ({ bus, owner, jobs }) => {
      await owner.enqueue(jobs, 'a', LATER);
      expect(await bus.jobs(jobs).counts()).toMatchObject({ delayed: 1 });
      expect((await bus.jobs(jobs).list({ state: 'delayed' })).jobs).toHaveLength(1);
    },
  ],
  [
    'purge and clean',
    ['manages'],
    'tracked',
    async ({ bus, owner, jobs }) => {
      await owner.enqueue(jobs, 'a', LATER);
      expect(await bus.jobs(jobs).purge()).toBe(1);
      await until(
        'it is cleaned',
        async () => (await bus.jobs(jobs).clean({ state: 'cancelled', olderThanMs: 0 })) === 1,
      );
    },
  ],
  [
    'seal, list and cancel a set',
    ['sends'],
    'tracked store',
    async (s) => {
      await s.bus.enqueue(s.jobs, 'a', { set: 'all', tenant: 'shop', ...LATER });
      const set = s.bus.jobSet(s.jobs, 'all');
      await set.seal({ queue: s.jobs, payload: 'final' });
      expect(await set.counts()).toMatchObject({ delayed: 1 });
      expect(JSON.stringify([await s.bus.jobs(s.jobs).sets(), await s.bus.jobs(s.jobs).tenants()])).toMatch(
        /all.*shop/,
      );
      expect(await set.cancel()).toBe(1);
      await hasRun(s, 'final');
    },
  ],
  [
    'control a tenant',
    ['manages'],
    'store',
    async ({ bus, owner, jobs }) => {
      const tenant = bus.tenant(jobs, 'shop');
      await tenant.setLimits({ weight: 5 });
      await tenant.pause();
      await tenant.slow(10);
      await owner.enqueue(jobs, 'a', { tenant: 'shop' });
      expect(await tenant.status()).toBeDefined();
      expect(await tenant.purge()).toBe(1);
      await tenant.resume();
    },
  ],
  [
    'keep a stored schedule',
    ['sends and reads'],
    'store',
    async (s) => {
      const schedules = s.bus.schedules(s.jobs);
      await schedules.set('yearly', { recurrence: cron('0 3 1 7 *'), payload: 'a' });
      await schedules.set('yearly', { ...(await schedules.get('yearly'))!, payload: 'b' });
      await schedules.runNow('yearly');
      await hasRun(s, 'b');
      expect(JSON.stringify(await schedules.list())).toContain('yearly');
      expect(await schedules.delete('yearly')).toBe(true);
    },
  ],
  [
    'pause, drain and limit the workers',
    ['manages'],
    '',
    async (s) => {
      const workers = s.bus.group(s.jobs);
      await workers.drain();
      await workers.setLimits({ concurrency: 4, globalConcurrency: 10, rate: { count: 100, perMs: 1_000 } });
      await workers.resume();
      await s.owner.enqueue(s.jobs, 'a');
      await hasRun(s, 'a');
      expect(await workers.getLimits()).toMatchObject({ concurrency: 4 });
      await workers.clearLimits();
    },
  ],
  [
    'list, redrive and discard dead letters',
    ['manages'],
    '',
    async (s) => {
      const letters = s.bus.deadLetters(`${s.jobs.name}.workers`);
      await failed(s);
      expect(await all(letters.list())).toHaveLength(1);
      await until('it is redriven', async () => (await letters.redrive()).redriven === 1);
      await until('it has failed again, and is discarded', async () => (await letters.discardAll()) === 1);
    },
  ],
];
