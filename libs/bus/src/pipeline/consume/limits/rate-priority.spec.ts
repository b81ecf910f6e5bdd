import { afterEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { type QueueOptions, queue } from '../../../core/contracts/contract.js';
import type { Message } from '../../../core/messages/message.js';

let harness: BusWorld;
afterEach(() => harness.close());

interface Mail {
  readonly priority: number;
  readonly index: number;
}

const COUNT = 8;

async function start(jobStore: boolean, options: Pick<QueueOptions, 'priorities' | 'sharing'>) {
  harness = new BusWorld({ jobStore });
  const Mails = queue('mails', json<Mail>(), { partitions: 1, ...options });
  const bus = harness.bus('shop');
  const started: (Mail & { atMs: number; key: string | null })[] = [];
  const rate = { count: COUNT, perMs: 1_000, by: (message: Message) => message.header('domain')! };
  bus.work(Mails, (mail, { key }) => void started.push({ ...mail, key, atMs: harness.clock.nowMs() }), { rate });
  await bus.start();
  const send = (priority: number, count: number, { keys = count, domain = 'a' } = {}) =>
    Promise.all(
      Array.from({ length: count }, (_, index) =>
        bus.enqueue(
          Mails,
          { priority, index },
          { priority, key: `${domain}${priority}-${index % keys}`, headers: { domain } },
        ),
      ),
    );
  return { started, send };
}

describe.each([
  ['the job store', true, {}],
  ['partitions', false, { sharing: 'partitions' }],
] as const)('priorities under rate.by, on %s', (_, jobStore, options) => {
  it('give the next permits to the higher priority, every eighth to the lower, and keep rate and key order', async () => {
    const { started, send } = await start(jobStore, { priorities: true, ...options });
    await send(2, 60, { keys: 20 });
    await harness.pass(500);
    await send(1, 28, { keys: 14 });
    await harness.pass(11_000);
    const priorities = started.map(({ priority }) => priority).join('');
    // Two waiters are woken at a time, so the lower priority may come one permit late.
    expect(priorities).toMatch(/^2{8}(1{7,8}2){3}1{4,7}2{49}$/);
    expect(started.slice(COUNT).filter(({ atMs }, at) => atMs - started[at]!.atMs < 1_000)).toEqual([]);
    const overtaken = started.filter((a, at) => started.slice(0, at).some((b) => a.key === b.key && a.index < b.index));
    expect(overtaken).toEqual([]);
  });
});

describe('priorities under rate.by, beside a backlog that waits in the job store', () => {
  it.each(['a', 'b'])('give the next permit of domain %s to the higher priority', async (domain) => {
    const { started, send } = await start(true, { priorities: true });
    await send(2, 600);
    await send(2, 100, { domain: 'b' });
    await harness.pass(500);
    await send(1, 3, { domain });
    await harness.pass(600);
    const next = started.filter(({ key }) => key!.startsWith(domain)).slice(COUNT, COUNT + 3);
    expect(next.map(({ priority }) => priority)).toEqual([1, 1, 1]);
  });

  it('let no level starve', async () => {
    const { started, send } = await start(true, { priorities: 3 });
    await send(1, 900);
    await harness.pass(500);
    await send(2, 10);
    await send(3, 10);
    await harness.pass(6_000);
    const lower = started.filter(({ priority }) => priority > 1).map(({ priority }) => priority);
    expect(lower.slice(0, 4)).toEqual([2, 3, 2, 3]);
  });
});
