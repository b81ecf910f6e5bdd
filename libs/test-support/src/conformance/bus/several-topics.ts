import { expect, it } from '@jest/globals';
import { type Message, Reject, call, json, queue, text, topic, topicPattern } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';

/** Tests of handlers that subscribe to a list of topics or to a pattern. */
export function itSubscribesToSeveralTopics(kit: Kit): void {
  it('decode each topic of a list with its codec, and continue in the group of a single subscriber', async () => {
    const names = topic(kit.name('names'), text(), { partitions: 1 });
    const counts = topic(kit.name('counts'), json<number>(), { partitions: 1 });
    const seen: unknown[] = [];
    const record = (payload: string | number, { channel }: Message): void => void seen.push([channel, payload]);
    const before = kit.bus('audit');
    before.subscribe(names, record);
    await before.start();
    await before.publish(names, 'old');
    await atLeast(1, seen);
    await before.drain(WAIT_MS);

    const bus = kit.bus('audit');
    bus.subscribe([names, counts], record);
    await bus.start();
    await bus.publish(names, '7');
    await atLeast(2, seen);
    await bus.publish(counts, 7);
    expect(await atLeast(3, seen)).toEqual([
      [names.name, 'old'],
      [names.name, '7'],
      [counts.name, 7],
    ]);
  });

  it('follow a pattern to new topics, but never to dead letters, queues or calls', async () => {
    const prefix = kit.name('shop');
    const first = topic(`${prefix}.first`, text(), { partitions: 1 });
    const later = topic(`${prefix}.later`, text(), { partitions: 1 });
    const other = kit.bus('other');
    other.declare([first, call(`${prefix}.call`, { request: text(), reply: text(), partitions: 1 })]);
    other.work(queue(`${prefix}.jobs`, text(), { partitions: 1, priorities: true }), () => {});
    await other.start();
    await other.publish(first, 'before the start');

    const bus = kit.bus('audit');
    const seen: string[] = [];
    const pattern = topicPattern(new RegExp(`^${prefix}\\.`), text(), { refreshMs: 50 });
    const handler = (payload: string, { channel }: Message): void => {
      seen.push(`${channel} ${payload}`);
      if (seen.length === 1) throw new Reject('not yet');
    };
    bus.subscribe(pattern, handler, { from: 'latest' });
    await bus.start();
    await other.publish(first, 'a');
    await until('a dead letter', () => bus.health().lanes[0]?.deadLettered === 1, WAIT_MS);
    await bus.deadLetters(`${first.name}.audit`).redrive();
    await atLeast(2, seen);
    await other.publish(later, 'b');

    expect(await atLeast(3, seen)).toEqual([`${first.name} a`, `${first.name} a`, `${later.name} b`]);
    expect(bus.health().lanes.map(({ group }) => group)).toEqual([`${first.name}.audit`, `${later.name}.audit`]);
  });
}
