import { expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { queue, topic } from '../../core/contracts/contract.js';
import type { Message } from '../../core/messages/message.js';

it('waits for running handlers that are closed without a deadline', async () => {
  const [Mail, Orders] = [queue('mail', json()), topic('orders', json())];
  const world = new BusWorld();
  const bus = world.bus('shop');
  const wereAborted: boolean[] = [];
  const slow = async (_: unknown, { signal }: Message): Promise<void> => {
    await sleep(world.clock, 5_000);
    wereAborted.push(signal.aborted);
  };
  const handlers = [bus.work(Mail, slow), bus.subscribe(Orders, slow)];
  await bus.start();
  await Promise.all([bus.enqueue(Mail, 1), bus.publish(Orders, 1), world.pass(100)]);
  await Promise.all([...handlers.map((handler) => handler.close()), world.pass(6_000)]);
  expect(wereAborted).toEqual([false, false]);
  await world.close();
});
