// Misused kinds and failure hooks must not compile. compile.spec.ts checks this file; nothing in it runs.
import { type Bus, type JobFailure, OnJobFailed, json, queue, topic } from 'trunkline';

const Media = queue('media', json(), { tracked: true });
const Resize = Media.jobKind('resize', json<{ width: number }>(), { result: json<string>() });

export async function use(bus: Bus): Promise<[string, number | undefined]> {
  const { id } = await bus.enqueue(Resize, { width: 1 }, { priority: 2, ifExists: 'after' });
  // @ts-expect-error The payload has the wrong type.
  await bus.enqueue(Resize, 'wide');
  // @ts-expect-error A function cannot be stored with a job.
  await bus.enqueue(Resize, { width: 1 }, { retry: { backoff: () => 1 } });
  // @ts-expect-error Only finished jobs can be cleaned.
  await bus.jobs(Media).clean({ state: 'waiting' });
  // @ts-expect-error A topic has no jobs.
  bus.onJobFailed(topic('events', json()), () => {});
  const job = bus.job(Resize, id);
  return [await job.result(), (await job.status({ payload: true }))?.payload?.width];
}

const Pages = queue('pages', json(), { tracked: true, result: json<number>() });
const Index = Pages.jobKind('index', json<string>());

export function inheritedResult(bus: Bus): Promise<number | void> {
  bus.work(Index, (page) => page.length);
  bus.work(Index, async () => {});
  // @ts-expect-error The queue's result is a number.
  bus.work(Index, (page) => page);
  return bus.job(Index, 'home').result();
}

export class Hooks {
  @OnJobFailed(Resize)
  right(_input: { width: number }, _failure: JobFailure): void {}

  // @ts-expect-error The payload has the wrong type.
  @OnJobFailed(Resize)
  wrong(_input: string): void {}
}
