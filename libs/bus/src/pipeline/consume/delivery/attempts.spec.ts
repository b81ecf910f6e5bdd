import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';
import { RetryLater } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';

describe.each([true, false])("a message's attempt limit, with jobStore %s,", (jobStore) => {
  let harness: BusWorld;
  let seen: string[];
  beforeEach(() => void ([harness, seen] = [new BusWorld({ jobStore }), []]));
  afterEach(() => harness.close());

  function fail(payload: string, { attempt, maxAttempts, isLastAttempt }: Message): never {
    seen.push(`${payload} ${attempt}/${maxAttempts}${isLastAttempt ? ' last' : ''}`);
    throw payload === 'postponed' && attempt === 1 ? new RetryLater(10) : new Error('failed');
  }

  it("is its job's, or else its handler's", async () => {
    const [bus, Mail] = [harness.bus(), queue('mail', text(), { retry: { attempts: 9 } })];
    bus.work(Mail, fail, { retry: { attempts: 2 }, timeoutMs: 1_000 });
    await bus.start();
    await bus.enqueue(Mail, 'own', { retry: { attempts: 1 } });
    await bus.enqueue(Mail, 'postponed');
    await harness.pass(2_000);
    expect(seen.toSorted()).toEqual(['own 1/1 last', 'postponed 1/2', 'postponed 2/2', 'postponed 3/2 last']);
  });

  it('outlasts an outage of 100 s by default, so that a key keeps its order', async () => {
    const [bus, Accounts, Invoices] = [harness.bus(), topic('accounts', text()), queue('invoices', text())];
    let isDown = true;
    const write = (row: string) => (isDown ? Promise.reject(new Error('ECONNREFUSED')) : void seen.push(row));
    bus.subscribe(Accounts, write);
    bus.work(Invoices, write);
    await bus.start();
    await Promise.all([bus.publish(Accounts, 'opened', { key: 'ada' }), bus.enqueue(Invoices, 'invoice')]);
    await harness.pass(100_000);
    isDown = false;
    await bus.publish(Accounts, 'closed', { key: 'ada' });
    await harness.pass(31_000);
    expect(seen.filter((row) => row !== 'invoice')).toEqual(['opened', 'closed']);
    expect(seen).toContain('invoice');
  });

  it('is known for the events of a batch', async () => {
    const [bus, Orders] = [harness.bus(), topic('orders', text())];
    const options = { retry: { attempts: 2 }, batch: { size: 5, waitMs: 10 } };
    bus.subscribe(Orders, ([payload], [message]) => fail(payload!, message!), options);
    await bus.start();
    await bus.publish(Orders, 'event');
    await harness.pass(2_000);
    expect(seen).toEqual(['event 1/2', 'event 2/2 last']);
  });
});
