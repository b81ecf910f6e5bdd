import { expect, it } from '@jest/globals';
import { busInternals } from '@trunkline/bus/internal';
import { PostgresOutbox } from 'trunkline/postgres';
import type { DataSource, EntityManager, QueryRunner, Repository } from 'typeorm';
import { Order } from '../../../../examples/databases.js';
import { gate } from '../outbox-option-fixture.js';
import { Echo, KEY, Noted, type Shop } from './adapter-shop.js';

const ORDER = { id: '1', customer: 'ada', product: 'anvil' };
const REJECTION = /\[MISUSE\].*QueryRunner.*outbox.publish.*outbox: false/;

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
      if (runner.isTransactionActive) await runner.rollbackTransaction();
      await runner.release();
    }
  }

  it('rejects every send in the transaction of a query runner, even before its first statement', async () => {
    await expect(inRunner(() => note('first'))).rejects.toThrow(REJECTION);
    await expect(inRunner(() => shop.bus.enqueue(Echo, 'job'))).rejects.toThrow(REJECTION);
    const afterOtherWork = () =>
      db()
        .manager.save(Order, ORDER)
        .then(() => note('later'));
    await expect(inRunner(afterOtherWork)).rejects.toThrow(REJECTION);
    await expect(
      inRunner(() => shop.bus.jobSet(Echo, 'set').seal({ queue: Echo, payload: 'final' })),
    ).rejects.toMatchObject({ code: 'UNSUPPORTED' });
    expect(await delivered()).toEqual([]);
  });

  it('logs a rejected send that is not awaited', async () => {
    await inRunner(async () => void note('unawaited'));
    expect({ events: await delivered(), problems }).toEqual({
      events: [],
      problems: [expect.stringMatching(REJECTION)],
    });
  });

  it.each<[string, (runner: QueryRunner, repository: Repository<Order>) => Promise<unknown>]>([
    ['its manager', (runner) => runner.manager.insert(Order, ORDER)],
    ['its query', (runner) => runner.query('SELECT 1')],
    ['only a repository', (_, repository) => repository.save({ ...ORDER })],
  ])('rejects a send if a helper has started the transaction, and its caller uses %s', async (_, use) => {
    const runner = db().createQueryRunner();
    const repository = runner.manager.getRepository(Order);
    await runner.connect().then(() => runner.startTransaction());
    await use(runner, repository);
    const error = await note('rejected').catch(String);
    await runner.rollbackTransaction();
    await runner.release();
    expect(error).toMatch(REJECTION);
  });

  it("rejects a send in a query runner's transaction inside a callback", async () => {
    await expect(db().transaction(() => inRunner(() => note('inner')))).rejects.toThrow(REJECTION);
  });

  it("rejects a subscriber's send only in a plain save(), which then rolls back", async () => {
    db().subscribers.push({ afterInsert: () => note('inserted') });
    await db().transaction((manager) => manager.save(Order, ORDER));
    await expect(db().manager.save(Order, { ...ORDER, id: '2' })).rejects.toThrow(REJECTION);
    expect({ events: await delivered(), orders: await db().manager.count(Order) }).toEqual({
      events: ['inserted'],
      orders: 1,
    });
  });

  it("accepts a subscriber's send after the commit of a plain save()", async () => {
    const send = () => note('committed');
    // The relay's own transactions notify the subscriber too.
    db().subscribers.push({ afterTransactionCommit: ({ queryRunner }) => queryRunner.data['send']?.() });
    await db().manager.save(Order, ORDER, { data: { send } });
    expect({ events: await delivered(), problems }).toEqual({ events: ['committed'], problems: [] });
  });

  it('accepts the send of a sibling that starts in the same tick as a query runner', async () => {
    const [started, sent] = [gate(), gate()];
    await Promise.all([
      inRunner(() => (started.open(), sent.opened)),
      started.opened.then(() => note('beside')).finally(sent.open),
    ]);
    expect({ events: await delivered(), problems }).toEqual({ events: ['beside'], problems: [] });
  });

  it('accepts exempt and explicit sends, and those in a savepoint with a callback', async () => {
    const outbox = busInternals(shop.bus).outboxProviders.find((each) => each instanceof PostgresOutbox)!;
    await inRunner(async (manager) => {
      await shop.bus.publish(Noted, 'exempt', { ...KEY, outbox: false });
      await outbox.publish(manager, Noted, 'explicit', KEY);
      await manager.transaction(() => note('joined'));
    });
    expect({ events: await delivered(), problems }).toEqual({ events: ['exempt', 'explicit', 'joined'], problems: [] });
  });

  it('accepts a send after the commit, while the transaction of a sibling is open', async () => {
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

  it.each(['save', 'transaction'])('accepts a send beside %s()', async (method) => {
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
