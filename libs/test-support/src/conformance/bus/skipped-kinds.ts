import { expect, it } from '@jest/globals';
import {
  type Bus,
  type ClaimCheck,
  type Message,
  type SubscribeOptions,
  json,
  text,
  topic,
  versioned,
} from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';

function claimsInMemory(): ClaimCheck {
  const stored: Uint8Array[] = [];
  return {
    overBytes: 1_000,
    put: async (payload) => ({
      key: `${stored.push(payload.slice()) - 1}`,
      bytes: payload.length,
      sha256: '0'.repeat(64),
    }),
    get: async ({ key }) => stored[Number(key)]!,
  };
}

async function untilSkipped(bus: Bus, count: number): Promise<void> {
  const skipped = (): number => bus.health().lanes[0]!.skippedKinds?.['refunded'] ?? 0;
  await until(`${count} events are skipped`, () => skipped() >= count, WAIT_MS);
}

/** The events of a kind that is published while its subscriber's contracts do not define it. */
export function describeSkippedKinds(kit: Kit): void {
  function releases(partitions: number) {
    const name = kit.name('orders');
    const [Before, After] = [topic(name, text(), { partitions }), topic(name, text(), { partitions })];
    const Placed = Before.eventKind('placed', text());
    // The subscriber must not wait for an announced instance after a rollback.
    const deploy = async (service: string, setUp?: (bus: Bus) => unknown, claims?: ClaimCheck): Promise<Bus> => {
      const bus = kit.bus(service, { announcements: false, ...(claims && { claims }) });
      setUp?.(bus);
      await bus.start();
      return bus;
    };
    return { name, Placed, After, deploy };
  }

  it.each<[string, SubscribeOptions]>([
    ['default options', {}],
    ...(kit.tested.features.transactions
      ? [['transactions', { transactional: true }] as [string, SubscribeOptions]]
      : []),
  ])(
    'run once after an early publisher and after a rollback, with %s',
    async (_, options) => {
      const { Placed, After, deploy } = releases(2);
      const Refunded = After.eventKind('refunded', json<number>());
      const [shop, seen, sent] = [await deploy('shop'), [] as number[], [] as number[]];
      const refund = (): Promise<void> => shop.publish(Refunded, sent.push(sent.length) - 1, { key: `${sent.length}` });
      for (let round = 0; round < 2; round++) {
        const old = await deploy('billing', (bus) => bus.subscribe(Placed, () => {}, options));
        await Promise.all(Array.from({ length: 6 }, refund));
        await untilSkipped(old, 6);
        await old.drain(WAIT_MS);
        await refund();
        const next = await deploy('billing', (bus) => bus.subscribe(Refunded, (id) => void seen.push(id), options));
        await atLeast(sent.length, seen);
        if (kit.tested.crashes) await until('health is up', () => next.health().status === 'up', WAIT_MS);
        expect(next.health()).toMatchObject({ status: 'up', lanes: [{ deadLettered: 0 }] });
        await next.drain(WAIT_MS);
      }
      expect(seen.toSorted((left, right) => left - right)).toEqual(sent);
    },
    4 * WAIT_MS,
  );

  it('keep their id, key, time, version and large payload while they are skipped', async () => {
    const { Placed, After, deploy } = releases(1);
    const [Refunded, claims] = [After.eventKind('refunded', json<string>()), claimsInMemory()];
    const measured = versioned(json<string>()).next(json<number>(), ({ length }) => length);
    const Measured = topic(After.name, text(), { partitions: 1 }).eventKind('refunded', measured);
    const old = await deploy('billing', (bus) => bus.subscribe(Placed, () => {}));
    const shop = await deploy('shop', undefined, claims);
    await shop.publish(Refunded, 'x'.repeat(5_000), { key: 'ada' });
    await untilSkipped(old, 1);
    await old.drain(WAIT_MS);
    const seen: object[] = [];
    const summary = ({ id, key, timestampMs }: Message): object => ({ id, key, timestampMs });
    const handle = (length: number, event: Message): void => void seen.push({ length, ...summary(event) });
    await deploy('billing', (bus) => bus.subscribe(Measured, handle), claims);
    const published: object[] = [];
    for await (const { message } of shop.history(Refunded)) published.push({ length: 5_000, ...summary(message) });
    expect(await atLeast(1, seen)).toEqual(published);
  });

  it('are reported as missed if they are deleted before their handler is deployed', async () => {
    const { name, Placed, After, deploy } = releases(1);
    const Refunded = After.eventKind('refunded', text());
    const old = await deploy('billing', (bus) => bus.subscribe(Placed, () => {}));
    const [shop, engine, seen] = [await deploy('shop'), await kit.engine(), [] as string[]];
    for (const id of ['a', 'b', 'c']) await shop.publish(Refunded, id);
    await untilSkipped(old, 3);
    await old.drain(WAIT_MS);
    await engine.capabilities.admin.deleteBefore!(name, 0, 2);
    const next = await deploy('billing', (bus) => bus.subscribe(Refunded, (id) => void seen.push(id)));
    await until('the loss is reported', () => next.health().lanes[0]!.missed === 2, WAIT_MS);
    expect(await atLeast(1, seen)).toEqual(['c']);
  });
}
