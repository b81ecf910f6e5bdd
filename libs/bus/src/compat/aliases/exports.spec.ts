import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { ManualClock, until } from '@trunkline/testing';
import {
  Bus,
  DEFAULT_LIMITS,
  GrowingPause,
  type LimitOptions,
  Outbox,
  Reject,
  call,
  limitsOf,
  queue,
  text,
  topic,
} from '../../index.js';

const Job = queue('job', text());
let bus: Bus | undefined;
afterEach(() => bus?.close());

async function start(limits: LimitOptions = {}): Promise<Bus> {
  bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom, limits });
  await bus.start();
  return bus;
}

describe('the deprecated names', () => {
  it('of limits still apply, also over a copy of the defaults', async () => {
    const limited = await start({ ...DEFAULT_LIMITS, messageBytesMax: 3 });
    await expect(limited.enqueue(Job, 'four')).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' });
    const given = {
      headersMax: 1,
      headerBytesMax: 2,
      sendsPendingMax: 3,
      sendBytesPendingMax: 4,
      requestsPendingMax: 5,
      streamsOpenMax: 6,
    };
    expect(limitsOf(given, new MemoryEngine())).toMatchObject(given);
    expect(limitsOf({ maxHeaders: 7, headersMax: 1 }, new MemoryEngine()).headersMax).toBe(7);
  });

  it('of bus methods and options still work', async () => {
    const started = await start();
    const Ping = call('ping', { request: text(), reply: text(), everyone: true });
    const responder = started.respond(Ping, () => 'pong');
    await responder.ready();
    expect(await started.gather(Ping, '', { replies: 1 })).toEqual({ replies: ['pong'], failures: [] });
    expect(started.lane('respond ping')).toBe(responder);
    expect(started.figures().sends.map(({ channel }) => channel)).toEqual(['ping']);

    const worker = started.work(Job, () => Promise.reject(new Reject('invalid')));
    await started.enqueue(Job, 'a');
    await until('the job is dead-lettered', () => worker.health().deadLettered === 1);
    expect(await started.deadLetters('job.workers').redrive({ redrivesMax: 0 })).toMatchObject({ quarantined: 1 });

    const Prices = topic('prices', text(), { tombstones: true });
    for (const key of ['a', 'b']) await started.publish(Prices, '1', { key });
    const table = started.table(Prices, { keysMax: 1 });
    await expect(table.ready()).rejects.toMatchObject({ code: 'OVERLOADED' });
    expect(table.lane).toBe(table.handler);
  });

  it('of Outbox and GrowingPause still work', async () => {
    const outbox = new Outbox({ publish: async () => {} }, { ...DEFAULT_LIMITS, messageBytesMax: 1 });
    const message = { channel: 'job', value: new Uint8Array(2), headers: new Map() };
    await expect(outbox.send(message)).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' });

    const clock = new ManualClock();
    const backoff = new GrowingPause(clock);
    const first = backoff.pause();
    clock.advance(20);
    await first;
    const second = backoff.pause();
    backoff.wake();
    await expect(second).resolves.toBeUndefined();
  });
});
