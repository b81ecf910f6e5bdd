import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Reject } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import type { FlowEvent } from '../../../libs/console/src/flow/api-types.js';
import type { SearchEvent, TailEvent } from '../../../libs/console/src/messages/api-types.js';
import type { MessageSummary, MessageView } from '../../../libs/console/src/payloads/api-types.js';
import type { SendResponse } from '../../../libs/console/src/send/api-types.js';
import { Clicks, Orders, type Query, Reports, type Shop, startShop } from './shop.js';

const CLICKS = 600;
const numbersOf = (matches: readonly MessageSummary[]) => matches.map(({ preview }) => JSON.parse(preview).n as number);
const sorted = (numbers: readonly number[]) => numbers.toSorted((left, right) => left - right);
const range = (length: number) => Array.from({ length }, (_, index) => index);
const outline = ({ nodes }: FlowEvent) =>
  nodes.map(({ depth, kind, channel, steps }) => {
    const names = steps.map(({ type, outcome }) => outcome ?? type).toSorted();
    return `${depth} ${kind} ${channel}: ${names.join(' ')}`;
  });

/** The API of the Messages and Message flow screens, which must behave alike on every engine. */
export function describeConsoleMessages(
  name: string,
  open: () => Promise<{ engine: BusEngine; close?(): Promise<void> }>,
) {
  describe(`the console's messages on ${name}`, () => {
    let server: Awaited<ReturnType<typeof open>>;
    let shop: Shop;
    let betweenMs: number;
    const send = (body: object) => shop.api.post<SendResponse>('/messages/send', body);
    const find = async (query: Query) =>
      sorted(numbersOf((await shop.search({ channel: 'clicks', ...query })).matches));
    const flowWhen = (query: Query, isReady: (lines: string) => boolean) =>
      until('the flow is complete', async () => {
        const flow = await shop.flow(query);
        if (isReady(outline(flow).join('\n'))) return flow;
        await setTimeout(400);
        throw new Error(outline(flow).join('\n'));
      });

    beforeAll(async () => {
      server = await open();
      shop = await startShop(server.engine);
      const publish = (n: number) =>
        shop.bus.publish(
          Clicks,
          { n, user: { tags: [`t${n % 100}`] } },
          { key: `k${n}`, headers: { shard: `s${n % 200}` } },
        );
      for (let n = 0; n < CLICKS; n += 100) {
        await Promise.all(range(100).map((index) => publish(n + index)));
        await setTimeout(3);
        if (n === 0) betweenMs = Date.now();
        await setTimeout(3);
      }
    }, 120_000);

    afterAll(async () => {
      await shop?.close();
      await server?.close?.();
    }, 60_000);

    it('finds messages by key, header, field, text, id and time', async () => {
      expect(await find({ key: 'k7' })).toEqual([7]);
      expect(await find({ header: 'shard=s7' })).toEqual([7, 207, 407]);
      expect(await find({ field: 'n=7' })).toEqual([7]);
      expect(await find({ field: 'user.tags=t7', header: 'shard=s107' })).toEqual([107, 307, 507]);
      expect(await find({ text: '"n":59' })).toEqual([59, ...range(10).map((n) => 590 + n)]);
      expect(await find({ text: '"n":5.' })).toEqual([]);
      expect(await find({ header: 'shard=s7', until: betweenMs })).toEqual([7]);
      const later = await shop.search({ channel: 'clicks', header: 'shard=s7', since: betweenMs });
      expect([numbersOf(later.matches), later.scanned]).toEqual([[407, 207], CLICKS - 100]);
      expect(await find({ channel: undefined, id: later.matches[0]!.id })).toEqual([407]);
    });

    it('returns every message once, newest first, however a search is interrupted', async () => {
      const first = await shop.search({ channel: 'clicks', limit: 100 });
      expect([first.stop, sorted(numbersOf(first.matches))]).toEqual(['results', range(100).map((n) => 500 + n)]);
      const limited = await shop.search({ cursor: first.cursor, limit: 200, maxMessages: 30 });
      expect([limited.stop, limited.scanned]).toEqual(['messages', 30]);
      const small = await shop.search({ cursor: limited.cursor, key: 'none', maxBytes: 1 });
      expect(small.stop).toBe('bytes');
      const matches = [...first.matches, ...limited.matches];
      let { cursor } = limited;
      while (cursor !== undefined) {
        // It disconnects after the first matches, when the server may have sent more.
        for await (const event of shop.api.events<SearchEvent>(shop.url('/messages/search', { cursor, limit: 150 }))) {
          matches.push(...event.matches);
          cursor = event.cursor;
          if (event.matches.length > 0) break;
        }
      }
      expect(sorted(numbersOf(matches))).toEqual(range(CLICKS));
    });

    it('rejects invalid searches, and creates no channel', async () => {
      await expect(shop.search({ channel: 'missing' })).rejects.toMatchObject({ status: 404 });
      await expect(shop.api.events('/messages/tail?channel=missing').next()).rejects.toMatchObject({ status: 404 });
      await expect(shop.flow({ id: 'missing/0/0' })).rejects.toMatchObject({ status: 404 });
      await expect(shop.search({ cursor: 'old.1' })).rejects.toMatchObject({ status: 410 });
      for (const query of [{ since: 'today' }, { limit: 201 }, { field: 'a..b' }, { channel: 'a/b' }]) {
        await expect(shop.search(query)).rejects.toMatchObject({ status: 400 });
      }
      const pastTheEnd = shop.api.get('/messages/record?channel=clicks&partition=0&offset=9999');
      await expect(pastTheEnd).rejects.toMatchObject({ status: 404 });
      expect(await shop.engine.capabilities.listChannels()).not.toContainEqual(
        expect.objectContaining({ channel: 'missing' }),
      );
    });

    it('tails matching messages at a bounded rate, and counts the others', async () => {
      const received: number[] = [];
      let skipped = 0;
      let isLive = false;
      for await (const event of shop.api.events<TailEvent>('/messages/tail?channel=clicks&field=burst=true')) {
        if (!isLive) await Promise.all(range(1_200).map((n) => shop.bus.publish(Clicks, { n, burst: n % 4 > 0 })));
        isLive = true;
        received.push(...numbersOf(event.messages));
        skipped += event.skipped;
        if (received.length + skipped >= 900) break;
      }
      expect(received.length + skipped).toBe(900);
      expect(skipped).toBeGreaterThan(0);
      expect(received.filter((n) => n % 4 === 0)).toEqual([]);
    });

    it('traces an order through a call, jobs, attempts, a dead letter and its redrive', async () => {
      shop.state.failingOrder = 'order-7';
      await Promise.all(['order-6', 'order-7'].map((id) => shop.bus.publish(Orders, { id })));
      const query = { channel: 'invoices.workers.dead', field: 'order=order-7' };
      const letter = await until('the dead letter', async () => (await shop.search(query)).matches[0]);
      expect(letter).toMatchObject({ kind: 'dead-letter', preview: '{"order":"order-7","cents":"1250"}' });
      const whileOpen = (await shop.flow({ id: letter.id })).nodes.flatMap(({ steps }) => steps);
      expect(whileOpen.find(({ type }) => type === 'dead-letter')?.error?.message).toBe('printer on fire');
      shop.state.failingOrder = '';
      await shop.bus.deadLetters('invoices.workers').redrive();

      const { nativeDelay, jobs } = shop.engine.capabilities;
      const isNative = nativeDelay === true && (await jobs?.find('reminders')) === undefined;
      const expected = [
        '0 event orders: sent succeeded',
        '1 job invoices: dead-letter dead-lettered redrive retried sent succeeded',
        ...(isNative ? [] : ['1 job reminders: delayed']),
        '1 request invoices.get: reply sent succeeded',
      ];
      const fromLetter = { id: letter.id, channel: letter.channel, at: letter.timestampMs };
      const flow = await flowWhen(fromLetter, (lines) => lines.match(/succeeded/g)?.length === 3);
      expect(outline(flow).toSorted()).toEqual(expected);
      expect(flow.gaps).toEqual(isNative ? [expect.stringContaining('delayed job')] : []);
      expect(flow.nodes.flatMap(({ steps }) => steps).find(({ type }) => type === 'dead-letter')).toMatchObject({
        attempt: 2,
        error: { message: '' },
      });
      expect(JSON.stringify(flow)).not.toContain('printer on fire');
      const request = flow.nodes.find(({ kind }) => kind === 'request')!;
      for (const id of [flow.rootId, request.id]) expect((await shop.flow({ id })).nodes).toEqual(flow.nodes);
      const partial = await shop.flow({ ...fromLetter, maxMessages: 2 });
      expect(partial.gaps).toContainEqual(expect.stringMatching(/stopped at its message limit; .* were not read/));
    });

    it('traces a message without an id by its position, and shows a discard', async () => {
      shop.state.failingOrder = 'foreign';
      await shop.engine.publish([{ channel: 'orders', value: utf8('{"id":"foreign"}'), headers: new Map() }]);
      const query = { channel: 'invoices.workers.dead', key: 'foreign' };
      const letter = await until('the dead letter', async () => (await shop.search(query)).matches[0]);
      await shop.bus.deadLetters('invoices.workers').discard(letter.offset);
      const flow = await shop.flow({ id: letter.id });
      expect(flow.nodes[0]).toMatchObject({ id: 'orders/0/2', message: { preview: '{"id":"foreign"}' } });
      expect(outline(flow)).toContainEqual(expect.stringMatching(/^1 job invoices: dead-letter .*discard/));
    });

    it('shows the redrive of an event, which leaves no copy in its topic', async () => {
      const options = { group: 'audit', from: 'latest' } as const;
      const audit = shop.bus.subscribe(Clicks, () => Promise.reject(new Reject('a bug')), options);
      await audit.ready();
      await shop.bus.publish(Clicks, null, { key: 'audited' });
      const box = shop.bus.deadLetters(audit.health().group!);
      const letter = await until(
        'the dead letter',
        async () => (await shop.search({ channel: box.channel })).matches[0],
      );
      await audit.close(1_000);
      await box.redrive();
      const flow = await shop.flow({ id: letter.id });
      expect(outline(flow)).toEqual([
        expect.stringMatching(/^0 event clicks: dead-letter (dead-lettered )?redrive sent/),
      ]);
    });

    it('publishes, enqueues and calls by the announced contracts, and leaves the hosting bus as it was', async () => {
      const { contracts } = shop.bus;
      const event = await send({
        contract: 'clicks',
        payload: '{ "n": 9007199254740993 }',
        key: 'big',
        headers: { a: 'b' },
      });
      const [found] = (await shop.search({ channel: 'clicks', field: 'n=9007199254740993' })).matches;
      expect(found).toMatchObject({ id: event.id, preview: '{"n":9007199254740993}' });
      const position = { channel: 'clicks', partition: found!.partition, offset: found!.offset };
      const view = await shop.api.get<MessageView>(shop.url('/messages/record', position));
      expect(view.headers).toContainEqual({ name: 'a', text: 'b' });
      await send({ contract: 'clicks', payload: null, key: 'big' });
      expect((await shop.search({ channel: 'clicks', key: 'big' })).matches[0]?.preview).toBe('(tombstone)');

      await send({ contract: 'invoices', payload: '{"order":"form","cents":"9007199254740993"}', delayMs: 20 });
      await until('the job is handled', () => JSON.stringify(shop.state.invoices).includes('"9007199254740993"'));
      const { jobId } = await send({ contract: 'reports', payload: '21' });
      expect(await shop.bus.job(Reports, jobId!).result()).toBe(42);

      const { replies } = await send({ contract: 'invoices.get', payload: '"o-1"' });
      expect(replies).toMatchObject([
        { decodedAs: 'shop.Invoice', text: '{\n  "order": "o-1",\n  "cents": "1250"\n}' },
      ]);
      const { failures } = await send({ contract: 'invoices.get', payload: '"unknown"' });
      expect(failures).toEqual([{ code: 'NO_ORDER', message: 'there is no such order' }]);
      const stream = await send({ contract: 'count', payload: '1000' });
      expect([stream.replies?.length, stream.notes]).toEqual([20, ['The stream was cancelled after 20 items.']]);

      expect(shop.bus.contracts).toEqual(contracts);
      expect(shop.bus.metrics().sends.map(({ channel }) => channel)).not.toContain('reports');
      await shop.bus.publish(Clicks, { n: -1 });
    });

    it('sends nothing for invalid input', async () => {
      const before = (await shop.search({ channel: 'orders' })).matches;
      const invalid: [object, string][] = [
        [{ payload: '{"id":7}' }, 'id must be string'],
        [{ payload: '{"id":' }, 'Invalid payload for orders'],
        [{ payload: null }, 'does not allow tombstones'],
        [{ payload: { id: 'a' } }, 'payload must be a string'],
        [{ headers: { 'tl-root-id': 'a' } }, 'reserved'],
        [{ delayMs: 5 }, 'only to queues'],
        [{ contract: 'invoices', payload: '{"total":1}' }, '"total" is unknown'],
        [{ contract: 'invoices', payload: '{"cents":9007199254740993}' }, 'would be rounded'],
      ];
      for (const [body, text] of invalid) {
        const sending = send({ contract: 'orders', payload: '{"id":"a"}', ...body });
        await expect(sending).rejects.toMatchObject({ status: 400, message: expect.stringContaining(text) });
      }
      await expect(send({ contract: 'missing', payload: '1' })).rejects.toMatchObject({ status: 404 });
      expect((await shop.search({ channel: 'orders' })).matches).toEqual(before);
    });
  });
}
