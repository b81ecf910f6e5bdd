// Misused sets, output, tenants and stored schedules must not compile. compile.spec.ts checks this file; nothing in it runs.
import { type Bus, type JobMessage, Work, every, json, queue, topic } from 'trunkline';

const Reports = queue('reports', json<number>(), { tracked: true, output: json<{ line: number }>() });
const Export = Reports.jobKind('export', json<number>(), { output: json<string>() });
const Quiet = queue('quiet', json<number>(), { tracked: true });
const Done = queue('done', json<string>());

export async function sets(bus: Bus): Promise<void> {
  await bus.jobSet(Reports, 'a').seal({ queue: Done, payload: 'end', key: 'k' });
  // @ts-expect-error The payload has the wrong type.
  await bus.jobSet(Reports, 'a').seal({ queue: Done, payload: 1 });
  // @ts-expect-error Only a tracked queue has sets.
  await bus.enqueue(Done, '', { set: 'a' });
  // @ts-expect-error Only a tracked queue has sets.
  bus.jobSet(Done, 'a');
}

export async function output(bus: Bus): Promise<number | string | undefined> {
  bus.work(Reports, (_, { emit }) => emit({ line: 1 }));
  bus.work(Export, (_, message: JobMessage<string, number>) => message.saveCheckpoint((message.checkpoint ?? 0) + 1));
  bus.work(Export, (_, message: JobMessage) => message.progress(1));
  // @ts-expect-error The item has the wrong type.
  bus.work(Export, (_, { emit }) => emit({ line: 1 }));
  // @ts-expect-error The queue has no output.
  bus.work(Quiet, (_, { emit }) => emit(1));
  for await (const event of bus.job(Reports, 'a').watch()) if (event.type === 'output') return event.value.line;
  for await (const event of bus.jobs(Reports).watch()) if (event.type === 'state') return event.id;
  return undefined;
}

export async function tenantsAndSchedules(bus: Bus): Promise<string | undefined> {
  // @ts-expect-error A subscriber has no tenants.
  bus.subscribe(topic('events', json()), () => {}, { tenantConcurrency: 1 });
  // @ts-expect-error The payload has the wrong type.
  await bus.schedules(Done).set('a', { recurrence: every(1_000), payload: 1 });
  // @ts-expect-error The recurrence decides the time.
  await bus.schedules(Done).set('a', { recurrence: every(1_000), payload: '', delayMs: 1 });
  return (await bus.schedules(Done).get('a'))?.payload;
}

export class Worker {
  @Work(Export, { tenantConcurrency: 2 })
  run(_rows: number, message: JobMessage<string, number>): Promise<void> {
    return message.emit('row');
  }
}
