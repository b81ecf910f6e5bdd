import { describe, expect, it } from '@jest/globals';
import { Bus, bytes, call, json } from '@trunkline/bus';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Link } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { pushBrokers } from '../../../wire/push-fixture.js';

const start = pushBrokers();
const Echo = call('push.echo', { request: json<number>(), reply: json<number>() });
const Count = call.stream('push.count', { request: json<number>(), item: json<number>() });
const Sizes = call.upload('push.sizes', { request: json<number>(), part: bytes(), reply: json<number>() });
const CALLS = 100;

/** Counts the socket writes of both sides. A link emits `drained` once after each. */
class CountingNetwork extends NodeNetwork {
  writes = 0;

  override async connect(...args: Parameters<NodeNetwork['connect']>): Promise<Link> {
    return this.#counted(await super.connect(...args));
  }

  override listen(...[address, accept]: Parameters<NodeNetwork['listen']>): ReturnType<NodeNetwork['listen']> {
    return super.listen(address, (link) => accept(this.#counted(link)));
  }

  #counted(link: Link): Link {
    const open = link.open.bind(link);
    link.open = (events) =>
      open({
        ...events,
        drained: () => {
          this.writes += 1;
          events.drained();
        },
      });
    return link;
  }
}

async function startCalls({ push = true, concurrency = 64, streamCreditItems = 32 } = {}) {
  const network = new CountingNetwork();
  const { port, onEnd } = await start({ network, config: { 'offsets.topic.num.partitions': '1' } });
  const [caller, responder] = ['caller', 'responder'].map((service) => {
    const engine = new KafkaEngine(
      { brokers: [`127.0.0.1:${port}`], push, commitMs: 60_000, fetchWaitMs: 30_000 },
      { network },
    );
    const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom, limits: { streamCreditItems } });
    onEnd(() => bus.close());
    return bus;
  }) as [Bus, Bus];
  responder.respond(Echo, (value) => value, { concurrency });
  responder.respondStream(
    Count,
    function* (count) {
      if (count < 0) throw new Error('negative count');
      for (let value = 0; value < count; value++) yield value;
    },
    { concurrency },
  );
  responder.respondUpload(
    Sizes,
    async (_request, { parts }) => {
      let total = 0;
      for await (const part of parts) total += part.byteLength;
      return total;
    },
    { concurrency },
  );
  await Promise.all([caller.start(), responder.start()]);
  await caller.request(Echo, 0);
  return { caller, network };
}

async function writesPerCall(push: boolean): Promise<number> {
  const { caller, network } = await startCalls({ push });
  const before = network.writes;
  for (let value = 0; value < CALLS; value++) expect(await caller.request(Echo, value)).toBe(value);
  return (network.writes - before) / CALLS;
}

describe('calls over the push path', () => {
  it('take four socket writes each', async () => {
    const writes = await writesPerCall(true);
    expect(writes).toBeGreaterThanOrEqual(4);
    expect(writes).toBeLessThan(5); // Heartbeats add a fraction.
  });

  it('take the plain protocol with push: false', async () => {
    expect(await writesPerCall(false)).toBeGreaterThan(8);
  });

  it.each([1, 3, 64])('return their replies at concurrency %i', async (concurrency) => {
    const { caller } = await startCalls({ concurrency });
    const values = Array.from({ length: CALLS }, (_, value) => value);
    expect(await Promise.all(values.map((value) => caller.request(Echo, value)))).toEqual(values);
  });
});

async function countTo(caller: Bus, count: number): Promise<number> {
  let received = 0;
  for await (const value of caller.requestStream(Count, count)) expect(value).toBe(received++);
  return received;
}

function upload(caller: Bus, count: number, size = 1): Promise<number> {
  const parts = Array.from({ length: count }, () => new Uint8Array(size));
  return caller.upload(Sizes, 0, parts);
}

describe('streams over the push path', () => {
  it.each([
    ['an item', countTo],
    ['a part', upload],
  ])('take six socket writes for %s, its credit and their acknowledgements', async (_name, run) => {
    const { caller, network } = await startCalls({ streamCreditItems: 1 });
    await run(caller, 1);
    const before = network.writes;
    expect(await run(caller, CALLS)).toBe(CALLS);
    expect((network.writes - before) / CALLS).toBeLessThan(7);
  });

  it('do not wait for a timer to start, continue or fail', async () => {
    const { caller } = await startCalls({ concurrency: 1 });
    const counts = [0, 1, 500];
    expect(await Promise.all(counts.map((count) => countTo(caller, count)))).toEqual(counts);
    expect(await Promise.all(counts.map((count) => upload(caller, count)))).toEqual(counts);
    expect(await upload(caller, 40, 500_000)).toBe(20_000_000);
    await expect(countTo(caller, -1)).rejects.toThrow('negative count');
  });
});
