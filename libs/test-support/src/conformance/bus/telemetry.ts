import { expect, it } from '@jest/globals';
import { type Message, Reject, call, fixed, json, queue, text, topic } from '@trunkline/bus';
import { type Announcement, type JournalEntry, sharedChannels } from '@trunkline/bus/engine';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast, valueOf } from '../kit.js';

export function describeTelemetry(kit: Kit): void {
  it('passes root and cause ids through an event, a delayed job, its retry and redrive, a call and a stream', async () => {
    const single = { partitions: 1 };
    const Placed = topic(kit.name('placed'), text(), single);
    const Mail = queue(kit.name('mail'), text(), { ...single, retry: { attempts: 2, backoff: fixed(1) } });
    const Price = call(kit.name('price'), { request: text(), reply: text(), ...single, ...kit.callOptions });
    const Lines = call.stream(kit.name('lines'), { request: text(), item: text(), ...single, ...kit.callOptions });
    const seen: Message[] = [];
    const bus = kit.bus(kit.name('shop'), { limits: { inboxPartitions: 1 } });
    bus.subscribe(Placed, async (_, message) => {
      seen.push(message);
      await bus.enqueue(Mail, 'mail', { delayMs: 20 });
    });
    bus.work(Mail, async (_, message) => {
      if (seen.push(message) <= 3) throw new Error('the mail server is down');
      await bus.request(Price, 'sku');
    });
    bus.respond(Price, async (_, message) => {
      seen.push(message);
      for await (const line of bus.requestStream(Lines, 'all')) void line;
      return 'price';
    });
    bus.respondStream(Lines, function* (_, message) {
      seen.push(message);
      yield 'line';
    });
    await bus.start();
    await bus.publish(Placed, 'order');
    await until('a dead letter', () => bus.handler(`work ${Mail.name}`)?.health().deadLettered === 1, WAIT_MS);
    await bus.deadLetters(`${Mail.name}.workers`).redrive();
    const [event, job, , , request] = await atLeast(6, seen);
    expect(seen.map(({ rootId }) => rootId)).toEqual(seen.map(() => event!.id));
    expect(seen.map(({ causeId }) => causeId)).toEqual([
      undefined,
      event!.id,
      event!.id,
      event!.id,
      job!.id,
      request!.id,
    ]);
  });

  it('announces a process until it closes, and journals its attempts', async () => {
    const sharedTopicPrefix = `${kit.name('team')}.`;
    const { announcements, journal } = sharedChannels(sharedTopicPrefix);
    const reader = await kit.engine();
    await reader.ensure([announcements, journal]);
    const announced: Announcement[] = [];
    const entries: JournalEntry[] = [];
    const channels = [announcements.channel, journal.channel];
    const options = {
      channels,
      mode: { kind: 'broadcast' },
      order: 'partition',
      concurrency: 1,
      from: 'latest',
    } as const;
    await reader.subscribe(options, async (delivery) => {
      const value: unknown = JSON.parse(valueOf(delivery)!);
      if (delivery.channel === journal.channel) entries.push(...(value as JournalEntry[]));
      else announced.push(value as Announcement);
    });
    const Mail = queue(kit.name('mail'), json<boolean>(), { partitions: 1 });
    const bus = kit.bus('mailer', { sharedTopicPrefix, announcements: { intervalMs: 100 }, journal: true });
    bus.work(Mail, (isValid) => {
      if (!isValid) throw new Reject('no such address');
    });
    await bus.start();
    await Promise.all([true, false].map((isValid) => bus.enqueue(Mail, isValid, { key: 'k' })));
    await atLeast(2, entries, 'journal entries');
    expect(entries).toMatchObject([
      { outcome: 'succeeded', handler: `work ${Mail.name}`, attempt: 1 },
      { outcome: 'dead-lettered', error: { message: 'no such address' } },
    ]);
    await until('the counts', () => announced.at(-1)?.handlers[0]?.deadLettered === 1, WAIT_MS);
    expect(announced[0]).toMatchObject({ pid: process.pid, contracts: [{ name: Mail.name, kind: 'queue' }] });
    expect(announced.at(-1)).toMatchObject({
      service: 'mailer',
      instance: entries[0]!.instance,
      handlers: [{ kind: 'work', attempts: { succeeded: 1, failed: { Reject: 1 } } }],
      sends: [{ kind: 'enqueue', contract: Mail.name, outcomes: { succeeded: 2 } }],
    });
    await bus.close();
    await until('the last announcement', () => announced.at(-1)?.status === 'closed', WAIT_MS);
  });
}
