import { describe, expect, it } from '@jest/globals';
import { PublishFailed } from '../../core/errors/engine-errors.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { type LimitOptions, DEFAULT_BUS_LIMITS } from '../../core/options/limits.js';
import { PublishCall } from '../../engine-kit/publish-call.js';
import { SendBatcher } from './send-batcher.js';

const message = (channel: string, bytes = 1): OutgoingMessage => ({
  channel,
  value: new Uint8Array(bytes),
  headers: new Map(),
});

function setUp(limits: LimitOptions = {}) {
  const batches: string[][] = [];
  const publishes: { resolve(): void; reject(reason: Error): void }[] = [];
  const engine = {
    publish: (messages: readonly OutgoingMessage[]) => {
      batches.push(messages.map(({ channel }) => channel));
      return new Promise<void>((resolve, reject) => publishes.push({ resolve, reject }));
    },
  };
  const batcher = new SendBatcher(engine, { ...DEFAULT_BUS_LIMITS, ...limits });
  return { batches, publishes, batcher };
}

async function nextTick(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

describe('a send batcher', () => {
  it('settles a send that the engine reports as stored, while another of its batch is pending', async () => {
    const call = { done: (_index: number, _error?: TrunklineError): void => {} };
    const publish = (messages: readonly OutgoingMessage[], onStored?: (index: number) => void): Promise<void> => {
      const started = new PublishCall(messages.length, onStored);
      call.done = (index, error) => started.done(index, error);
      return started.settled;
    };
    const batcher = new SendBatcher({ publish }, DEFAULT_BUS_LIMITS);
    const [stuck, stored] = [batcher.send(message('stuck')), batcher.send(message('stored'))];
    await nextTick();
    call.done(1);
    await stored;
    expect(batcher.pending).toBe(1);
    call.done(0, new TrunklineError('ENGINE_UNAVAILABLE', 'no leader'));
    await expect(stuck).rejects.toThrow('no leader');
    expect(batcher.pending).toBe(0);
  });

  it('publishes the sends of one event-loop tick in one call', async () => {
    const { batches, publishes, batcher } = setUp();
    const sends = [batcher.send(message('a')), batcher.send(message('b'))];
    void Promise.resolve().then(() => sends.push(batcher.send(message('later in the tick'))));
    await nextTick();
    const [first] = publishes;
    first?.resolve();
    await Promise.all(sends.slice(0, 2));
    expect(batches[0]?.slice(0, 2)).toEqual(['a', 'b']);
    void batcher.send(message('next'));
    await nextTick();
    expect(batches.at(-1)).toEqual(['next']);
  });

  it('rejects only the failed messages if the engine identifies them', async () => {
    const { publishes, batcher } = setUp();
    const sends = ['a', 'b', 'c'].map((channel) => batcher.send(message(channel)));
    await nextTick();
    const rejection = new TrunklineError('ENGINE_REFUSED', 'b does not exist');
    publishes[0]?.reject(new PublishFailed(new Map([[1, rejection]])));
    const [a, b, c] = await Promise.allSettled(sends);
    expect([a?.status, b?.status, c?.status]).toEqual(['fulfilled', 'rejected', 'fulfilled']);
    expect(b).toMatchObject({ reason: rejection });
  });

  it('rejects all messages otherwise', async () => {
    const { publishes, batcher } = setUp();
    const sends = ['a', 'b'].map((channel) => batcher.send(message(channel)));
    await nextTick();
    publishes[0]?.reject(new Error('connection lost'));
    for (const result of await Promise.allSettled(sends)) {
      expect(result).toMatchObject({
        reason: { code: 'ENGINE_UNAVAILABLE', retriable: true, cause: { message: 'connection lost' } },
      });
    }
    await batcher.idle();
  });

  it('rejects a message that is too large, and names the limit and its setting', async () => {
    const { batcher, batches } = setUp({ maxMessageBytes: 10 });
    await expect(batcher.send(message('orders', 11))).rejects.toMatchObject({
      code: 'MESSAGE_TOO_LARGE',
      detail: expect.stringMatching(/^orders: 11 bytes, over the limit of 10 bytes; raise limits\.maxMessageBytes/),
    });
    void batcher.send(message('orders', 10));
    await nextTick();
    expect(batches).toEqual([['orders']]);
  });

  it('rejects sends over the pending count or byte limit until earlier ones are acknowledged', async () => {
    for (const limits of [{ maxPendingSends: 2 }, { maxPendingSendBytes: 2 }]) {
      const { batcher, publishes } = setUp(limits);
      const sends = [batcher.send(message('a')), batcher.send(message('b'))];
      await expect(batcher.send(message('c'))).rejects.toMatchObject({ code: 'OVERLOADED', retriable: true });
      await nextTick();
      publishes[0]?.resolve();
      await Promise.all(sends);
      expect(batcher.pending).toBe(0);
      void batcher.send(message('d'));
    }
  });

  it('resolves idle() when nothing is pending', async () => {
    const { batcher, publishes } = setUp();
    await batcher.idle();
    void batcher.send(message('a'));
    let isIdle = false;
    const idle = batcher.idle().then(() => (isIdle = true));
    await nextTick();
    expect(isIdle).toBe(false);
    publishes[0]?.resolve();
    await idle;
  });
});
