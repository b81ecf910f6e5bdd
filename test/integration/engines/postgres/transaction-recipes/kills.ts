import { fork } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { startRedis, until } from '@trunkline/test-support';
import { EmbeddedBroker } from 'trunkline/embedded';
import type { Database, Recipe } from './database.js';

const WAIT_MS = 120_000;

/** Groups orders by their key, and keeps the order within each key. */
const byKey = (orders: string[]) => orders.toSorted((a, b) => a.split(' ')[0]!.localeCompare(b.split(' ')[0]!));

function startInstance(settings: object) {
  const child = fork('test/integration/engines/postgres/transaction-recipes/instance.mjs', [JSON.stringify(settings)]);
  const exited = once(child, 'exit');
  return {
    stopOrdering: () => child.send('stop'),
    kill: async () => {
      child.kill('SIGKILL');
      await exited;
    },
  };
}

/** Returns a function that runs `action` while a relay has sent a batch, and cannot commit its deletion. */
async function interceptRelay({ query, outbox }: Database) {
  await query(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN OLD; END';
    CREATE TRIGGER hold BEFORE DELETE ON ${outbox} FOR EACH ROW EXECUTE FUNCTION hold()`);
  const isHeld = async () => (await query('SELECT FROM pg_locks WHERE objid = 1 AND NOT granted')).length > 0;
  return async (action: () => Promise<unknown>) => {
    await query('SELECT pg_advisory_lock(1)');
    await until('a relay deletes a row', isHeld, WAIT_MS);
    await action();
    await query('SELECT pg_advisory_unlock(1)');
  };
}

export function testKills(recipe: Recipe, database: Database, engine: 'broker' | 'redis'): void {
  const { entries } = database;
  const written = (prefix: string, count: number) =>
    until(`${count} entries start with "${prefix}"`, async () => (await entries(prefix)).length >= count, WAIT_MS);

  it(`applies each committed order once and in order while two instances are killed (${engine})`, async () => {
    const server = engine === 'redis' ? await startRedis() : await EmbeddedBroker.start({ memory: true });
    const address = server instanceof EmbeddedBroker ? server.bootstrap : server.url;
    const instances: ReturnType<typeof startInstance>[] = [];
    const start = async (name: string) => {
      const { usesFunctions } = recipe;
      instances.push(startInstance({ recipe: recipe.path(), usesFunctions, url: database.url(), address, name }));
      await written(`mail ${name}`, 10);
    };
    const killAll = () => Promise.all(instances.splice(0).map(({ kill }) => kill()));
    try {
      const duringRelay = await interceptRelay(database);
      await Promise.all([start('first'), start('second')]);
      await instances.shift()!.kill();
      await written('mail first', (await entries('order first')).length); // The survivor finishes its work.
      await start('third');
      await duringRelay(killAll);
      await Promise.all([start('fourth'), start('fifth')]);
      for (const instance of instances) instance.stopOrdering();
      await written('stopped', 2);

      const orders = byKey(await entries('order '));
      await written('mail', orders.length);
      await written('repeat', 1); // The interrupted batch was sent again.
      await until('the outbox is empty', database.isRelayed, WAIT_MS);
      expect(byKey(await entries('stock '))).toEqual(orders);
      expect(byKey(await entries('mail '))).toEqual(orders);
    } finally {
      await killAll();
      await server.close();
    }
  }, 400_000);
}
