import { type Bus, type BusOptions, type JobMessage, allKinds, json, queue } from 'trunkline';
import { type PostgresOutbox, type Sql, prismaOutbox } from 'trunkline/postgres';

declare const bus: Bus;
declare const outbox: PostgresOutbox;
declare const sql: Sql;
const Tracked = queue('tracked', json<number>(), { tracked: true, output: json<string>() });
const Untracked = queue('untracked', json<number>());

export const id: string = (await outbox.publish(sql, Tracked, 1, { id: 'a', set: 's', ifExists: 'skip' })).id;
export const ignored = (): Promise<void> => outbox.publish(sql, Tracked, 1);
// @ts-expect-error: a row cannot replace a job
await outbox.publish(sql, Tracked, 1, { id: 'a', ifExists: 'replace' });
// @ts-expect-error: only a tracked job has an id
await outbox.publish(sql, Untracked, 1, { id: 'a' });
// @ts-expect-error: the option takes the adapter's result
export const uncalled: Partial<BusOptions> = { outbox: prismaOutbox };

bus.work(allKinds<string>(Tracked), (text, { kind, jobId }) => [text.length, kind, jobId]);
// @ts-expect-error: a job has one kind
await bus.enqueue(allKinds(Untracked), 1);

// A plain JobMessage accepts the message of any queue, also in generic code.
bus.work(Tracked, (_, message: JobMessage) => message.progress(1));
export const widen = <Item>(message: JobMessage<Item>): JobMessage => message;
export const forward = <Item>(message: JobMessage<Item>, item: Item): Promise<void> => message.emit(item);
export const replace = <Item>(message: JobMessage<Item>, emit: (item: Item) => Promise<void>): JobMessage<Item> => ({
  ...message,
  emit,
});
