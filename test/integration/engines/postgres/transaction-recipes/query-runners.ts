import { expect, it } from '@jest/globals';
import { PostgresOutbox } from 'trunkline/postgres';
import type { DataSource, EntityManager } from 'typeorm';
import { Order } from '../../../../examples/databases.js';
import { gate } from '../outbox-option-fixture.js';
import { Echo, KEY, Noted, type Shop } from './adapter-shop.js';

const ORDER = { id: '1', customer: 'ada', product: 'anvil' };
const warningFor = (name: string) => expect.stringMatching(`${name}: .*QueryRunner.*outbox.publish.*outbox: false`);

/** The transactions of TypeORM that have no callback. */
export function testQueryRunners(shop: Shop<EntityManager>, db: () => DataSource): void {
  const { note, delivered, problems } = shop;
  async function inRunner(run: (manager: EntityManager) => Promise<unknown>, afterCommit?: () => Promise<void>) {
    const runner = db().createQueryRunner();
    const { manager } = runner;
    try {
      await runner.startTransaction();
      await run(manager);
      await runner.commitTransaction();
      await afterCommit?.();
    } finally {
      await runner.release();
    }
  }

  it('sends directly in the transaction of a query runner, and warns once for each contract', async () => {
    for (const text of ['a', 'b']) {
      await inRunner(async () => {
        await db().manager.save(Order, { ...ORDER, id: text });
        await Promise.all([note(text), shop.bus.enqueue(Echo, text)]);
        expect(await delivered()).toEqual([text]);
      });
    }
    expect(problems).toEqual([warningFor('noted'), warningFor('echo')]);
  });

  it.each(['manager', 'query'])(
    'warns if a helper has started the transaction, and its caller uses %s',
    async (member) => {
      const runner = db().createQueryRunner();
      await runner.connect().then(() => runner.startTransaction());
      await (member === 'manager' ? runner.manager.insert(Order, ORDER) : runner.query('SELECT 1'));
      await note('direct');
      await runner.rollbackTransaction();
      await runner.release();
      expect(problems).toEqual([warningFor('noted')]);
    },
  );

  it("warns of a query runner's transaction inside a callback", async () => {
    await db().transaction(() => inRunner(() => note('outer')));
    expect({ events: await delivered(), problems }).toEqual({ events: ['outer'], problems: [warningFor('noted')] });
  });

  it("warns of a subscriber's send only in a plain save()", async () => {
    db().subscribers.push({ afterInsert: () => note('inserted') });
    await db().transaction((manager) => manager.save(Order, ORDER));
    expect(problems).toEqual([]);
    await db().manager.save(Order, { ...ORDER, id: '2' });
    expect(problems).toEqual([warningFor('noted')]);
  });

  it('does not warn of exempt and explicit sends, or of those in a savepoint with a callback', async () => {
    const outbox = shop.bus.outboxProviders.find((each) => each instanceof PostgresOutbox)!;
    await inRunner(async (manager) => {
      await shop.bus.publish(Noted, 'exempt', { ...KEY, outbox: false });
      await outbox.publish(manager, Noted, 'explicit', KEY);
      await manager.transaction(() => note('joined'));
    });
    expect({ events: await delivered(), problems }).toEqual({ events: ['exempt', 'explicit', 'joined'], problems: [] });
  });

  it('does not warn after the commit, while the transaction of a sibling is open', async () => {
    const [started, sent] = [gate(), gate()];
    const hold = () => (started.open(), sent.opened);
    await Promise.all([
      inRunner(hold),
      inRunner(
        () => started.opened,
        () => note('after').then(sent.open),
      ),
    ]);
    expect({ events: await delivered(), problems }).toEqual({ events: ['after'], problems: [] });
  });

  it.each(['save', 'transaction'])('does not warn of a send beside %s()', async (method) => {
    const [started, sent] = [gate(), gate()];
    db().subscribers.push({ afterInsert: () => (started.open(), sent.opened) });
    const save = (manager: EntityManager) => manager.save(Order, ORDER);
    await Promise.all([
      method === 'save' ? save(db().manager) : db().transaction(save),
      started.opened.then(() => note('beside')).then(sent.open),
    ]);
    expect({ events: await delivered(), problems }).toEqual({ events: ['beside'], problems: [] });
  });
}
