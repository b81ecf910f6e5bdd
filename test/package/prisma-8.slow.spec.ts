// Runs the Prisma 8 example of docs/reference/sql-libraries.md on PostgreSQL, in a process of its own.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type PostgresServer, describeUnless, startPostgres, whyLeftOut } from '@trunkline/test-support';
import { Project } from './project.js';
import { compileRecipes, installRecipes } from './recipes.js';

const PROGRAM = `
import pg from 'pg';
import { Bus, bytes, nodeClock, nodeRandom, queue } from 'trunkline/bus';
import { memory } from 'trunkline/memory';
import { prismaOutbox } from 'trunkline/postgres';
import { OrderPlaced } from './dist/contracts.js';
import { ofPrisma, open } from './dist/prisma-8.js';

const Files = queue('files', bytes());
const [event, lastJob, jobs] = [Promise.withResolvers(), Promise.withResolvers(), []];
const pool = new pg.Pool({ connectionString: process.argv[2] });
const bus = new Bus({ service: 'shop', engine: memory(), clock: nodeClock, random: nodeRandom });
bus.subscribe(OrderPlaced, ({ id }) => event.resolve(id));
bus.work(Files, (value) => void (jobs.push([...value]) === 3 && lastJob.resolve()));
const { db, outbox, place } = open(pool, bus);
await pool.query(outbox.definition);
await bus.start();

const send = (tx, value, options) => outbox.publish(ofPrisma(tx), Files, Uint8Array.from(value), { key: 'a', ...options });
const rollback = await db.transaction((tx) => send(tx, [1]).then(() => Promise.reject(new Error('sold out')))).catch(String);
await db.transaction(async (tx) => {
  await send(tx, [2], { at: new Date(Date.now() + 3_600_000) });
  await send(tx, [0, 255, 92]);
  await send(tx, []);
  await send(tx, [3], { delayMs: 500 });
});
await place({ id: "a '$1' ?", customer: 'ada', product: 'anvil' });
await lastJob.promise;
const adapter = await Promise.resolve().then(() => prismaOutbox(db)).catch(String);
console.log(JSON.stringify({ event: await event.promise, jobs, rollback, adapter }));
await outbox.close();
await bus.close();
await pool.end();
`;

describeUnless(whyLeftOut('postgresql'), 'Prisma 8', () => {
  let project: Project;
  let server: PostgresServer;
  beforeAll(async () => {
    project = new Project();
    await installRecipes(project, ['@prisma/orm-postgres@8.0.1', 'pg@8', '@types/pg@8'], ['prisma-8.ts']);
    await compileRecipes(project);
    server = await startPostgres();
  });
  afterAll(async () => {
    await project?.close();
    await server?.close();
  });

  it('sends only the messages of commits with the recipe, to which prismaOutbox points', async () => {
    project.write('main.js', PROGRAM);
    // Prisma also prints a warning, because it has not migrated this database.
    const output = await project.run('node', 'main.js', server.url);
    expect(JSON.parse(/^{".*$/m.exec(output)![0])).toEqual({
      event: "a '$1' ?",
      jobs: [[0, 255, 92], [], [3]],
      rollback: 'Error: sold out',
      adapter: expect.stringContaining('docs/reference/sql-libraries.md#prisma-8'),
    });
  }, 120_000);
});
