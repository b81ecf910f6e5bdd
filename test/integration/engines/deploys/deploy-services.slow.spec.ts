// The rows of docs/changing.md about services and subscribers.
import { expect, it } from '@jest/globals';
import { Reject, type SubscribeOptions, call, every, json, queue, topic, topicPattern } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import { type Version, WAIT_MS } from '../../deploys/deployment.js';
import { EXACTLY_ONCE, type Item } from '../../deploys/ledger.js';
import { enqueuing, mixing, publishing } from '../../deploys/senders.js';
import { describeDeploys } from '../../deploys/servers.js';

const Orders = topic('orders', json<Item>());
const Charge = queue('charge', json<Item>());
const Quote = call('quote', { request: json<Item>(), reply: json<number>() });
const Parcels = topic('parcels', json<Item>());
const Packed = Parcels.eventKind('packed', json<Item>());
const Shipped = Parcels.eventKind('shipped', json<Item>());

const sendOrder = publishing(Orders, 'orders');
const subscribing = (label: string, options: SubscribeOptions = {}): Version => ({
  register: (bus, ledger) => bus.subscribe(Orders, ledger.handler(label), options),
});
const shop: Version = { ...subscribing('orders'), send: sendOrder };

function reject(): never {
  throw new Reject('declined');
}

describeDeploys((current) => {
  it('a renamed service keeps its groups, failure hooks, schedules and dead letters', async () => {
    const system = current();
    const times: number[] = [];
    const poison = { id: -1, key: 'poison' };
    const named = (options: NonNullable<Version['options']>): Version => ({
      options,
      register: (bus, ledger) => {
        const isFixed = bus.service !== 'shop';
        bus.subscribe(Orders, (item) => (item.id < 0 && !isFixed ? reject() : ledger.handler('orders')(item)));
        bus.subscribe(topicPattern(/^orders$/, json<Item>()), ledger.handler('audit'), { group: 'audit' });
        bus.work(Charge, reject);
        bus.onJobFailed(Charge, ledger.handler('failures'));
        bus.respond(Quote, ({ id }) => id);
        bus.schedule('report', every(1_000), ({ atMs }) => void times.push(atMs));
      },
      send: mixing(sendOrder, async (bus, item, ledger) => {
        expect(await bus.request(Quote, item)).toBe(item.id);
        await enqueuing(Charge, 'failures')(bus, item, ledger);
      }),
    });
    await system.deploy(named({}));
    await system.ledger.send('orders', poison, system.buses()[0]!.publish(Orders, poison));
    const hasLetter = (): boolean =>
      system.buses().some((bus) => bus.handler('subscribe orders')!.health().deadLettered > 0);
    await until('the event is dead-lettered', hasLetter, WAIT_MS);

    await system.deploy(named({ service: 'store', groupService: 'shop' }));
    const renamed = system.buses()[0]!;
    await renamed.deadLetters(renamed.group(Orders).name).redrive();
    await until('the redriven event is handled', () => system.ledger.handled('orders').includes(poison.id), WAIT_MS);
    await system.deploy(named({}));

    expect(await system.audit('orders')).toEqual(EXACTLY_ONCE);
    expect(await system.audit('audit', () => system.ledger.sent('orders'))).toEqual(EXACTLY_ONCE);
    expect(await system.audit('failures')).toMatchObject({ missing: [], repeated: [] });
    expect(times.length).toBeGreaterThan(1);
    expect(times).toEqual([...new Set(times)]);
  });

  it("a topic's handlers and a failure hook move to a service that has its own subscriber, and back", async () => {
    const system = current();
    const moving = (options: { groupService?: string }): Version => ({
      register: (bus, ledger) => {
        for (const kind of [Packed, Shipped]) bus.subscribe(kind, ledger.handler('parcels'), options);
        bus.onJobFailed(Charge, ledger.handler('failures'), options);
      },
    });
    const depot = (added: Version = {}): Version => ({
      register: (bus, ledger) => {
        bus.subscribe(Parcels, ledger.handler('depot'));
        bus.work(Charge, reject);
        added.register?.(bus, ledger);
      },
    });
    const send = mixing(
      (bus, item, ledger) => publishing(item.id % 5 < 3 ? Packed : Shipped, 'parcels')(bus, item, ledger),
      enqueuing(Charge, 'failures'),
    );
    await system.deploy(depot(), 'depot');
    await system.deploy({ ...moving({}), send });

    await system.deploy(depot(moving({ groupService: 'shop' })), 'depot');
    await system.deploy({ send });
    expect(await system.audit('parcels')).toEqual(EXACTLY_ONCE);

    await system.deploy({ ...moving({}), send });
    await system.deploy(depot(), 'depot');
    expect(await system.audit('parcels')).toEqual(EXACTLY_ONCE);
    expect(await system.audit('depot', () => system.ledger.sent('parcels'))).toEqual(EXACTLY_ONCE);
    expect(await system.audit('failures')).toMatchObject({ missing: [], repeated: [] });
  });

  it('a single kind moves to another service at an agreed time, and back', async () => {
    const system = current();
    const send = mixing(publishing(Packed, 'packed'), publishing(Shipped, 'shipped'));
    // In an app, these are constants that lie after the end of the deploys.
    const moved = { fromMs: Infinity, untilMs: Infinity };
    const shipping = (isDepot: boolean): Version => ({
      register: (bus, ledger) => {
        if (!isDepot) bus.subscribe(Packed, ledger.handler('packed'));
        bus.subscribe(
          Shipped,
          async (item, { timestampMs }) => {
            const isMoved = timestampMs >= moved.fromMs && timestampMs < moved.untilMs;
            if (isMoved === isDepot) await ledger.handler('shipped')(item);
          },
          isDepot ? { from: 'latest' } : {},
        );
      },
    });
    await system.deploy({ send }, 'web');
    await system.deploy(shipping(false));
    await system.deploy(shipping(true), 'depot');
    moved.fromMs = Date.now() + 1;
    await system.runLoad();
    await system.audit('shipped');
    await system.deploy({
      register: (bus, ledger) => [bus.subscribe(Packed, ledger.handler('packed')), bus.subscribe(Shipped, () => {})],
    });

    await system.deploy(shipping(false));
    moved.untilMs = Date.now() + 1;
    await system.runLoad();
    await system.audit('shipped');
    await system.deploy({}, 'depot');
    expect(await system.audit('shipped')).toMatchObject({ missing: [], repeated: [] });
    expect(await system.audit('packed')).toEqual(EXACTLY_ONCE);
  });

  it('an added subscriber skips the history, and continues at its position after it was removed', async () => {
    const system = current();
    const mail = subscribing('mail', { group: 'mail', from: 'latest' });
    const both: Version = { ...shop, register: (...given) => [shop, mail].map((each) => each.register!(...given)) };
    await system.deploy(shop);
    const history = system.ledger.sent('orders');
    await system.deploy(both);
    const earlier = system.ledger.sent('orders').length;
    await system.deploy(shop);
    await system.deploy(both);

    expect(await system.audit('orders')).toEqual(EXACTLY_ONCE);
    expect(await system.audit('mail', () => system.ledger.sent('orders').slice(earlier))).toEqual(EXACTLY_ONCE);
    expect(system.ledger.handled('mail').filter((id) => history.includes(id))).toEqual([]);
    expect(system.warnings).toEqual([]);
  });

  it('a renamed handler stays in its group', async () => {
    const system = current();
    const renamed: Version = {
      ...shop,
      register: (bus, ledger) =>
        bus.subscribe(Orders, function sendReceipt(item) {
          return ledger.handler('orders')(item);
        }),
    };
    for (const version of [shop, renamed, shop]) await system.deploy(version);
    expect(await system.audit('orders')).toEqual(EXACTLY_ONCE);
    expect(system.warnings).toEqual([]);
  });

  it('an added service handles the history, and continues at its position after it was removed', async () => {
    const system = current();
    const search = subscribing('search', { from: 'earliest' });
    await system.deploy(shop);
    await system.deploy(search, 'search');
    for (const bus of system.buses('search')) await system.stop(bus);
    await system.deploy(search, 'search');
    expect(await system.audit('search', () => system.ledger.sent('orders'))).toEqual(EXACTLY_ONCE);
    expect(await system.audit('orders')).toEqual(EXACTLY_ONCE);
    expect(system.warnings).toEqual([]);
  });
});
