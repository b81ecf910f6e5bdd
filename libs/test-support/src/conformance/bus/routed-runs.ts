import { describe, expect, it } from '@jest/globals';
import { type Bus, type BusOptions, call, json } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { CuttableLink, withoutRouters } from '../../fakes/call-links.js';
import { RecordingLogger } from '../../fakes/recording-logger.js';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, rejection, ticks, textOf } from '../kit.js';

const NUMBERS = { request: json<number>(), reply: json<number>() };

async function itemsOf<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = [];
  for await (const item of stream) items.push(item);
  return items;
}

/** When, where and how often the requests of an engine with `capabilities.calls` run. */
export function describeRoutedRuns(kit: Kit): void {
  async function started(service: string, options: Partial<BusOptions> = {}, register?: (bus: Bus) => unknown) {
    const bus = kit.bus(service, options);
    register?.(bus);
    await bus.start();
    return bus;
  }

  describe('routed runs', () => {
    it('never overlap with partitions: 1, whoever calls, while instances are replaced', async () => {
      const contract = call(kit.name('next'), { ...NUMBERS, partitions: 1 });
      let last = 0;
      const next = async (): Promise<number> => {
        const number = last + 1;
        await sleep(nodeClock, 10);
        return (last = number);
      };
      const instance = () => started('responder', {}, (bus) => bus.respond(contract, next, { concurrency: 1 }));
      const fleet = [await instance(), await instance()];
      const routed = await started('caller');
      const unrouted = await started('caller', { engine: withoutRouters(kit.world.engine()) });
      const numbers: number[] = [];
      const stop = new AbortController();
      const keepCalling = async (bus: Bus, hasKeys: boolean): Promise<void> => {
        while (!stop.signal.aborted) numbers.push(await bus.request(contract, 0, hasKeys ? { key: `${last}` } : {}));
      };
      const deploy = async (): Promise<void> => {
        for (const old of fleet) {
          await instance();
          await atLeast(numbers.length + 8, numbers);
          await old.drain(WAIT_MS);
          await atLeast(numbers.length + 8, numbers);
        }
      };
      const callers = [keepCalling(routed, false), keepCalling(routed, true), keepCalling(unrouted, false)];
      await Promise.all([...callers, deploy().finally(() => stop.abort())]);
      expect(numbers.toSorted((a, b) => a - b)).toEqual(numbers.map((_, at) => at + 1));
    });

    it('can call themselves with partitions: 1', async () => {
      const contract = call(kit.name('depth'), { ...NUMBERS, partitions: 1 });
      const bus = await started('tree', {}, (own) =>
        own.respond(contract, async (left) => left && 1 + (await own.request(contract, left - 1)), { concurrency: 1 }),
      );
      expect(await bus.request(contract, 3)).toBe(3);
    });

    it('are logged, counted and observed when they repeat', async () => {
      const contract = call(kit.name('repeated'), { ...NUMBERS, redeliver: true });
      const [gate, link, logger] = [new Gate(), new CuttableLink(kit.world.engine()), new RecordingLogger()];
      const [runs, reasons] = [[] as number[], [] as string[]];
      await started('responder', { engine: link.engine }, (bus) =>
        bus.respond(contract, (request) => (runs.push(request), gate.passed.then(() => 0))),
      );
      const caller = await started('caller');
      const reply = caller.request(contract, 1);
      await atLeast(1, runs);
      const other = kit.bus('responder', { logger, observer: { repeated: (_by, _, reason) => reasons.push(reason) } });
      const registered = other.respond(contract, (request) => request);
      await other.start();
      await link.cut();
      expect([await reply, await caller.request(contract, 2)]).toEqual([1, 2]);
      gate.open();
      const lines = logger.messages('warn').filter((line) => line.includes('running a message again')).length;
      expect({ lines, count: registered.health().repeated, reasons }).toEqual({
        lines: 1,
        count: 1,
        reasons: ['crashed'],
      });
    });

    it('leave copies without keys, payloads or custom headers by default', async () => {
      const contract = call(kit.name('login'), { request: json<string>(), reply: json<string[]>() });
      const [responder, service] = [kit.bus('responder'), kit.name('gateway')];
      responder.respond(contract, (password, { headers }) => [password, ...headers.keys()]);
      const bus = kit.bus(service);
      await Promise.all([responder.start(), bus.start()]);
      const reply = await bus.request(contract, 'secret', { key: 'secret', headers: { token: 'secret' } });
      expect(reply).toEqual(expect.arrayContaining(['secret', 'token']));
      expect(reply).not.toContain('tl-record');
      const engine = await kit.engine();
      for (const channel of [contract.name, `${service}.inbox`]) {
        const firstCopy = async () => {
          for await (const each of readHistory({ engine, clock: nodeClock }, channel, {}))
            if (each.headers.has('tl-recorded')) return each;
          return undefined;
        };
        const { key, value, headers } = await until(`${channel} has a copy`, firstCopy, WAIT_MS);
        expect([key, value, ...headers.values()].map((bytes) => textOf(bytes ?? undefined)).join()).not.toContain(
          'secret',
        );
      }
    });

    it('keep no more streams open than an explicit concurrency', async () => {
      const contract = call.stream(kit.name('limited'), { request: json<number>(), item: json<number>() });
      let [open, peak] = [0, 0];
      const items = async function* (request: number): AsyncGenerator<number> {
        peak = Math.max(peak, ++open);
        yield request;
        await until('two are open', () => peak >= 2, WAIT_MS);
        await sleep(nodeClock, 50);
        open -= 1;
      };
      await started('responder', {}, (bus) => bus.respondStream(contract, items, { concurrency: 2 }));
      const callers = [
        await started('caller'),
        await started('caller', { engine: withoutRouters(kit.world.engine()) }),
      ];
      const requests = [0, 1, 2, 3, 4, 5, 6, 7];
      const read = await Promise.all(requests.map((at) => itemsOf(callers[at % 2]!.requestStream(contract, at))));
      expect({ read: read.flat(), peak }).toEqual({ read: requests, peak: 2 });
    });

    it('keep more streams open than the default concurrency', async () => {
      const contract = call.stream(kit.name('feed'), { request: json<number>(), item: json<number>() });
      const requests = Array.from({ length: 10 }, (_, at) => at);
      let open = 0;
      const items = async function* (request: number): AsyncGenerator<number> {
        open += 1;
        yield request;
        await until('all are open', () => open === requests.length, WAIT_MS);
      };
      await started('responder', { limits: { concurrency: 4 } }, (bus) => bus.respondStream(contract, items));
      const caller = await started('caller');
      const read = await Promise.all(requests.map((at) => itemsOf(caller.requestStream(contract, at))));
      expect(read.flat()).toEqual(requests);
    });

    it.each(['arrives in a later read', 'is lost'])('do not start after a stall if their abort %s', async (fate) => {
      const contract = call(kit.name('stalled'), { ...NUMBERS, redeliver: true });
      const [link, runs, giveUp] = [new CuttableLink(kit.world.engine()), [] as number[], new AbortController()];
      let stalledMs = 0;
      const clock = {
        ...nodeClock,
        nowMs: () => nodeClock.nowMs() + stalledMs,
        monotonicMs: () => nodeClock.monotonicMs() + stalledMs,
      };
      await started('responder', { engine: link.engine, clock }, (bus) => bus.respond(contract, (at) => runs.push(at)));
      const caller = await started('caller');
      link.freeze();
      const failure = rejection(caller.request(contract, 1, { signal: giveUp.signal }));
      await until('it is delivered', () => link.received('deliver') === 1, WAIT_MS);
      stalledMs = 40_000;
      giveUp.abort();
      link.thaw();
      link.freeze();
      await Promise.all([failure, ticks(3)]);
      if (fate === 'is lost') {
        await link.cut();
        await ticks(1);
        link.restore();
      } else {
        // On a real server, the caller's cancellation can arrive after the responder's round trip.
        await until('the abort arrives', () => link.received('abort') === 1, WAIT_MS);
      }
      link.thaw();
      await caller.request(contract, 2);
      expect(runs).toEqual([2]);
    });
  });
}
