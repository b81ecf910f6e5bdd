import { describe, expect, it } from '@jest/globals';
import { type Codec, Reject, type SendInterceptor, bytes, call, cron, json, queue, topic } from '@trunkline/bus';
import { type Kit, PATIENT, WAIT_MS, atLeast } from '../kit.js';

interface Reminder {
  readonly to: { name: string };
}

const READERS = ['ada', 'bob', 'cara'];

/** Calls `send` for each reader with the same object, and then changes the object once more. */
function refilling<T>(send: (reminder: Reminder, reader: string) => T): T[] {
  const reminder = { to: { name: '' } };
  const results = READERS.map((reader) => ((reminder.to.name = reader), send(reminder, reader)));
  reminder.to.name = 'too late';
  return results;
}

async function firstOf(items: AsyncIterable<string>): Promise<string | undefined> {
  for await (const item of items) return item;
  return undefined;
}

export function describeReusedObjects(kit: Kit): void {
  describe('an object that its sender changes after the call', () => {
    describeSends(kit);
    if (kit.tested.features.partitionedBroadcast) describeCalls(kit);
    if (kit.tested.hasJobStore === true) describeStoredPayloads(kit);
  });
}

function describeSends(kit: Kit): void {
  const addReader: SendInterceptor = (next) => (exchange) => {
    const { to } = exchange.payload as Reminder;
    return next({ ...exchange, payload: { to: { name: `dear ${to.name}` } } });
  };
  const plain = json<Reminder>();
  const preparing: Codec<Reminder> = { ...plain, prepare: () => Promise.resolve() };

  it.each([
    ['by default', plain, {}, ''],
    ['with an interceptor and validation', plain, { sendInterceptors: [addReader], validateOnSend: true }, 'dear '],
    ['with a codec that prepares', preparing, {}, ''],
  ])('is sent as it was, on the first use of a channel and later, %s', async (_, codec, options, prefix) => {
    const [jobs, events] = [queue(kit.name('jobs'), codec), topic(kit.name('events'), codec)];
    const [worker, bus, seen] = [kit.bus('mailer'), kit.bus('shop', options), [] as string[]];
    worker.work(jobs, ({ to }, { key }) => void seen.push(`${key}: ${to.name}`));
    worker.subscribe(events, ({ to }, { key }) => void seen.push(`${key}: ${to.name}`));
    await worker.start();
    const reused = { key: '' };
    const send = (reminder: Reminder, reader: string): Promise<unknown> => {
      reused.key = reader;
      return Promise.all([bus.enqueue(jobs, reminder, reused), bus.publish(events, reminder, reused)]);
    };
    await Promise.all([bus.start(), ...refilling(send)]);
    await Promise.all(refilling(send));
    await atLeast(12, seen);
    expect(seen.toSorted()).toEqual(READERS.flatMap((reader) => Array(4).fill(`${reader}: ${prefix}${reader}`)));
  });

  it('is sent as it was if it is a buffer', async () => {
    const [jobs, bus, seen] = [queue(kit.name('jobs'), bytes()), kit.bus('shop'), [] as number[]];
    bus.work(jobs, (job) => void seen.push(job[0]!));
    await bus.start();
    const buffer = Buffer.alloc(1);
    await Promise.all([1, 2].map((byte) => bus.enqueue(jobs, buffer.fill(byte))));
    await Promise.all([3, 4].map((byte) => bus.enqueue(jobs, buffer.fill(byte))));
    await atLeast(4, seen);
    expect(seen.toSorted((a, b) => a - b)).toEqual([1, 2, 3, 4]);
  });

  it('is sent as it was if it is the key, a header or the retry option', async () => {
    const [jobs, bus, seen] = [queue(kit.name('jobs'), json<null>()), kit.bus('shop'), [] as string[]];
    const worker = kit.bus('mailer');
    worker.work(jobs, (_, job) => void seen.push(`${job.key} ${job.header('tag')} ${job.maxAttempts}`));
    await worker.start();
    const [buffer, retry] = [Buffer.alloc(1), { attempts: 0 }];
    const send = (attempts: number): Promise<void> => {
      retry.attempts = attempts;
      return bus.enqueue(jobs, null, { key: buffer.fill(String(attempts)), headers: { tag: buffer }, retry });
    };
    await Promise.all([bus.start(), send(1), send(2)]);
    await Promise.all([send(3), send(4)]);
    await atLeast(4, seen);
    expect(seen.toSorted()).toEqual(['1 1 1', '2 2 2', '3 3 3', '4 4 4']);
  });
}

function describeCalls(kit: Kit): void {
  it('is the request of each kind of call as it was', async () => {
    const [request, name, timeoutMs] = [json<Reminder>(), json<string>(), WAIT_MS];
    const ask = call(kit.name('ask'), { request, reply: name, timeoutMs, ...kit.callOptions });
    const poll = call(kit.name('poll'), { request, reply: name, timeoutMs, broadcast: true });
    const list = call.stream(kit.name('list'), { request, item: name, timeoutMs, ...kit.callOptions });
    const store = call.upload(kit.name('store'), { request, part: name, reply: name, timeoutMs, ...kit.callOptions });
    const [responder, bus] = [kit.bus('mailer'), kit.bus('shop', PATIENT)];
    for (const each of [ask, poll]) responder.respond(each, ({ to }) => to.name);
    responder.respondStream(list, ({ to }) => [to.name]);
    responder.respondUpload(store, ({ to }) => to.name);
    await responder.start();
    const starting = bus.start();
    const replies = refilling((reminder) =>
      Promise.all([
        bus.request(ask, reminder),
        bus.gather(poll, reminder, { replies: 1 }).then((gathered) => gathered.replies[0]),
        firstOf(bus.requestStream(list, reminder)),
        bus.upload(store, reminder, []),
      ]),
    );
    await starting;
    expect(await Promise.all(replies)).toEqual(READERS.map((reader) => Array(4).fill(reader)));
  });
}

function describeStoredPayloads(kit: Kit): void {
  it('is stored as it was in a schedule, the final job of a set, and a corrected job', async () => {
    const jobs = queue(kit.name('jobs'), json<Reminder>(), { tracked: true });
    const [bus, seen] = [kit.bus('shop'), [] as string[]];
    bus.work(jobs, ({ to }) => (to.name === '' ? Promise.reject(new Reject('no name')) : void seen.push(to.name)));
    await bus.start();
    for (const id of READERS) {
      await bus.enqueue(jobs, { to: { name: '' } }, { id });
      await expect(bus.job(jobs, id).result({ timeoutMs: WAIT_MS })).rejects.toThrow('no name');
    }
    const schedules = bus.schedules(jobs);
    const storing = refilling((payload, id) => [
      schedules.set(id, { recurrence: cron('0 3 1 1 *'), payload }),
      bus.jobSet(jobs, id).seal({ queue: jobs, payload }),
      bus.job(jobs, id).retry({ payload }),
    ]);
    await Promise.all(storing.flat());
    await atLeast(6, seen);
    expect(seen.toSorted()).toEqual(READERS.flatMap((reader) => [reader, reader]));
    expect((await schedules.list()).items.map(({ payload }) => payload?.to.name)).toEqual(READERS);
  });
}
