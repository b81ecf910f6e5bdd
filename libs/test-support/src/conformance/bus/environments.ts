import { describe, expect, it } from '@jest/globals';
import { type Bus, type Message, call, headerText, queue, text, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, PATIENT } from '../kit.js';

/** The options `channelNames` and `propagateHeaders`. */
export function describeEnvironments(kit: Kit): void {
  describe('environments and context', () => {
    it('keeps two environments apart, and gives each every event of a topic that they share', async () => {
      const [Events, Shared, Jobs] = [topic('events', text()), topic('shared', text()), queue('jobs', text())];
      const Where = call('where', { request: text(), reply: text(), ...kit.callOptions });
      const rename = { shared: kit.name('shared') };
      const seen: string[] = [];
      const start = async (environment: string): Promise<Bus> => {
        const bus = kit.bus('shop', { channelNames: { prefix: `${kit.name(environment)}.`, rename } });
        const note = (value: string): void => void seen.push(`${environment}: ${value}`);
        bus.subscribe([Events, Shared], note);
        bus.work(Jobs, note);
        bus.respond(Where, () => environment);
        await bus.start();
        return bus;
      };
      const [dev, prod] = await Promise.all([start('dev'), start('prod')]);
      await dev.publish(Events, 'event');
      await prod.enqueue(Jobs, 'job', { delayMs: 50 });
      await dev.publish(Shared, 'shared');
      expect([await dev.request(Where, ''), await prod.request(Where, '')]).toEqual(['dev', 'prod']);
      await until('all messages are handled', () => seen.length >= 4);
      expect(seen.toSorted()).toEqual(['dev: event', 'dev: shared', 'prod: job', 'prod: shared']);
    });

    it.each([true, false])('passes named headers through every pattern, with flowIds: %s', async (flowIds) => {
      const [First, Last] = [topic(kit.name('first'), text()), topic(kit.name('last'), text())];
      const Jobs = queue(kit.name('jobs'), text(), { tracked: true });
      const Call = call(kit.name('call'), { request: text(), reply: text(), ...kit.callOptions });
      const Stream = call.stream(kit.name('stream'), { request: text(), item: text(), ...kit.callOptions });
      // Each service sends to a channel that it has not opened, so the sends of all tenants wait together.
      const create = (name: string): Bus => kit.bus(name, { ...PATIENT, flowIds, propagateHeaders: ['x-tenant'] });
      const [left, right] = [create('left'), create('right')];
      const seen = new Map<string, unknown>();
      const headersOf = ({ headers }: Message): unknown =>
        ['x-tenant', 'x-other'].map((name) => headerText(headers, name));
      left.subscribe(First, async (id) => void (await left.enqueue(Jobs, id)));
      right.work(Jobs, async (id) => void (await right.request(Call, id)));
      left.respond(Call, async (id) => {
        for await (const item of left.requestStream(Stream, id)) expect(item).toBe(id);
        return id;
      });
      right.respondStream(Stream, async function* (id) {
        yield id;
        await right.publish(Last, id, id === 'replaced' ? { headers: { 'x-tenant': 'own' } } : {});
      });
      left.subscribe(Last, (id, message) => void seen.set(id, headersOf(message)));
      await Promise.all([left.start(), right.start()]);
      const send = (id: string): Promise<void> =>
        right.publish(First, id, id === 'none' ? {} : { headers: { 'x-tenant': id, 'x-other': id } });
      await Promise.all(['a', 'none', 'b', 'replaced'].map(send));
      await until('all flows end', () => seen.size === 4);
      expect(Object.fromEntries(seen)).toEqual({
        a: ['a', undefined],
        b: ['b', undefined],
        none: [undefined, undefined],
        replaced: ['own', undefined],
      });
    });
  });
}
