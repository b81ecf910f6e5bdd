// Runs an HTTP application to which Trunkline was added as docs/existing-app.md says.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import {
  type PostgresServer,
  type RedisServer,
  describeUnless,
  startPostgres,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import pg from 'pg';
import { Collector } from './http-app/collector.js';
import { type LogLine, Shop, installShop } from './http-app/shop.js';
import { Project } from './project.js';

const WAIT_MS = 90_000;
const CONCURRENT = 12;
const USERS = Array.from({ length: CONCURRENT + 12 }, (_, index) => `user-${index}`);
const COMMITTING = USERS.filter((_, index) => index % 3 === 0);
/** Few enough that Sentry's send buffer holds their reports. */
const FAILING = USERS.slice(0, 3);
const PATTERNS = ['event', 'job', 'delayed', 'batch', 'call', 'stream', 'upload'];
const CAUSES = ['out of stock', 'no such product', 'exceeded timeoutMs', 'mode must be'];
/** Events and jobs have a second attempt after these. */
const RETRIED = ['out of stock', 'exceeded timeoutMs'];

describeUnless(whyLeftOut('postgresql'), 'an existing HTTP application', () => {
  let project: Project;
  beforeAll(() => installShop((project = new Project())));
  afterAll(() => project?.close());

  it("cleans up the inbox outside its caller's cls-hooked context", async () => {
    const script = `import { createNamespace } from 'cls-hooked';
      import { PostgresInbox } from 'trunkline/postgres';
      const namespace = createNamespace('transactions');
      const sql = { query: async () => ({ rows: [] }) };
      let calls = 0;
      const transaction = async (run) => {
        if (++calls === 1) return await run(sql);
        console.log(namespace.get('transaction') ?? 'no transaction');
        process.exit();
      };
      const inbox = new PostgresInbox({ transaction });
      await namespace.runAndReturn(() => {
        namespace.set('transaction', 'of the caller');
        return inbox.once('stock', { id: '1', channel: 'orders', header: () => undefined }, async () => {});
      });`;
    expect(await project.runScript('dist/inbox.mjs', script)).toBe('no transaction');
  });

  describe.each([
    { engine: 'embedded', tracing: 'opentelemetry', instances: 1 },
    { engine: 'embedded', tracing: 'sentry', instances: 1 },
    { engine: 'redis', tracing: 'opentelemetry', instances: 2 },
    { engine: 'redis', tracing: 'sentry', instances: 1 },
  ])('on $engine, traced by $tracing', ({ engine, tracing, instances }) => {
    const collector = new Collector();
    const shops: Shop[] = [];
    let postgres: PostgresServer;
    let redis: RedisServer | undefined;
    let database: pg.Client;
    let env: NodeJS.ProcessEnv;

    const lines = (): LogLine[] => shops.flatMap((shop) => shop.lines);
    const logged = (text: string): LogLine[] => lines().filter(({ msg }) => msg.includes(text));
    const warnings = (): LogLine[] => lines().filter(({ level }) => level >= 40);
    const traceOf = (text: string, user: string | undefined): string =>
      logged(text).find((line) => line.user === user)?.traceId ?? 'no such request';
    const flush = (): Promise<unknown> => Promise.all(shops.map((shop) => shop.post('flush', 'operator')));
    const stop = (): Promise<unknown> => Promise.all(shops.map((shop) => shop.program.stop()));
    async function scheduledRuns(count: number, schedule = 'declared schedule'): Promise<void> {
      const total = logged(schedule).length + count;
      await until(`${count} runs of the ${schedule}`, () => logged(schedule).length >= total, WAIT_MS);
    }

    beforeAll(async () => {
      postgres = await startPostgres();
      if (engine === 'redis') redis = await startRedis();
      database = new pg.Client({ connectionString: postgres.url });
      await database.connect();
      await database.query(`CREATE TABLE writes (id serial PRIMARY KEY, label text);
        CREATE TABLE product (id text PRIMARY KEY); INSERT INTO product VALUES ('anvil')`);
      env = {
        COLLECTOR_PORT: String(await collector.listen()),
        DATABASE_URL: postgres.url,
        REDIS_URL: redis?.url,
        DATA_DIR: `data-${tracing}`,
        TRACING: tracing,
        REQUEST_LIMIT: String(USERS.length / instances),
      };
      while (shops.length < instances) shops.push(await Shop.start(project, env));
    });
    afterAll(async () => {
      await stop();
      collector.close();
      await database?.end();
      await Promise.all([postgres?.close(), redis?.close()]);
    });

    describe('after concurrent requests that use every pattern in a transaction', () => {
      const patterns = [...PATTERNS, ...Array<string>(instances).fill('broadcast')];
      const expectedRuns = [
        ...USERS.flatMap((user) => patterns.map((pattern) => `${user} ${pattern}`)),
        ...COMMITTING.map((user) => `${user} outbox`),
      ];
      const runs = (): LogLine[] => lines().filter(({ msg }) => msg === 'ran');
      const labels = (): string[] =>
        runs().flatMap(({ pattern, orders }) => orders!.map(({ customer }) => `${customer} ${pattern}`));
      let responses: unknown[];
      beforeAll(async () => {
        const place = (user: string, index: number): Promise<unknown> =>
          shops[index % instances]!.post('orders', user, {
            product: 'anvil',
            commits: COMMITTING.includes(user),
            price: 0,
          });
        // After the first burst, single requests find the engine idle, and wake it from inside their transactions.
        responses = await Promise.all(USERS.slice(0, CONCURRENT).map(place));
        for (const user of USERS.slice(CONCURRENT)) responses.push(await place(user, responses.length));
        await until('every handler has run', () => labels().length >= expectedRuns.length, WAIT_MS);
        await scheduledRuns(2);
      });

      it('has applied its enhancers to HTTP alone', async () => {
        const committed = { data: ['anvil', 'ab', 'packed', 'shipped'] };
        expect(responses).toEqual(
          USERS.map((user) => (COMMITTING.includes(user) ? committed : { error: 'rolled back' })),
        );
        expect(await shops[0]!.post('orders', 'late')).toMatchObject({ statusCode: 429 });
        expect((await fetch(`${shops[0]!.url}/orders`, { method: 'POST' })).status).toBe(401);
      });

      it('has run each handler once, with the complete payload', () => {
        expect(labels().toSorted()).toEqual(expectedRuns.toSorted());
        for (const order of runs().flatMap(({ orders }) => orders!))
          expect(order).toEqual({ customer: order.customer, product: 'anvil' });
      });

      it("has kept the handlers' writes, although most requests rolled back", async () => {
        const { rows } = await database.query<{ label: string }>('SELECT label FROM writes');
        const expected = [...expectedRuns, ...COMMITTING.map((user) => `${user} request`)];
        expect(rows.map(({ label }) => label).toSorted()).toEqual(expected.toSorted());
      });

      it("has logged each run with its own user and trace, and without a request's fields", () => {
        for (const { pattern, orders, user, traceId, req } of runs()) {
          const { customer } = orders![0]!;
          const own =
            pattern === 'batch'
              ? { traceId: expect.any(String) }
              : { user: customer, traceId: traceOf('ordering', customer) };
          expect({ pattern, user, traceId, req }).toEqual({ pattern, ...own });
        }
        const roots = [...logged('ordering'), ...runs().filter(({ pattern }) => pattern === 'batch')];
        expect(new Set(roots.map(({ traceId }) => traceId)).size).toBe(roots.length);
      });

      it('has given each run its own MikroORM context', () => {
        const contexts = shops.flatMap((shop) => [...new Set(shop.lines.flatMap((line) => line.entityManager ?? []))]);
        expect(contexts).toHaveLength(runs().length);
      });

      it('has logged no warning and reported no error since it started', async () => {
        await flush();
        expect({ warnings: warnings(), reports: collector.reports }).toEqual({ warnings: [], reports: [] });
      });
    });

    describe('after concurrent failures', () => {
      const expectedFailures = FAILING.flatMap((user) =>
        ['event', 'job', 'call'].flatMap((pattern) =>
          [...CAUSES, ...(pattern === 'call' ? [] : RETRIED)].map((cause) => `${user} failing-${pattern} ${cause}`),
        ),
      ).toSorted();
      // A responder does not warn of an invalid request, which is its caller's mistake.
      const expectedWarnings = expectedFailures.filter((one) => !one.endsWith('-call mode must be'));
      const causeIn = (text: string): string | undefined => CAUSES.find((cause) => text.includes(cause));
      const failureLines = (): LogLine[] => warnings().filter(({ msg }) => causeIn(msg) !== undefined);
      beforeAll(async () => {
        await Promise.all(FAILING.map((user, index) => shops[index % instances]!.post('failures', user)));
        await until('every failure is logged', () => failureLines().length >= expectedWarnings.length, WAIT_MS);
        await flush();
      });

      it('has reported each failed attempt once', () => {
        const reported = collector.reports.map(
          ({ user, tags, exception }) => `${user?.id} ${tags?.['channel']} ${causeIn(exception.values.at(-1)!.value)}`,
        );
        expect(reported.toSorted()).toEqual(expectedFailures);
      });

      it('has reported them in the scope and trace of their own message', () => {
        expect(collector.reports).not.toEqual([]);
        for (const { user, tags, exception, breadcrumbs = [], contexts } of collector.reports) {
          const cause = causeIn(exception.values.at(-1)!.value);
          const crumbs = breadcrumbs.filter(({ category }) => category === 'handler').map(({ message }) => message);
          expect({ cause, crumbs, requestOf: tags?.['requestOf'], traceId: contexts.trace.trace_id }).toEqual({
            cause,
            crumbs: cause === 'mode must be' ? [] : [user?.id],
            traceId: traceOf('sending failures', user?.id),
          });
        }
      });

      it('has logged failures, dead letters and hung runs with the fields and trace of their own message', () => {
        const failures = failureLines().map(
          ({ user, msg }) => `${user} ${/failing-\w+/.exec(msg)?.[0]} ${causeIn(msg)}`,
        );
        expect(failures.toSorted()).toEqual(expectedWarnings);
        expect(logged('is still running')).not.toEqual([]);
        for (const { msg, messageId, user, traceId, req } of warnings()) {
          expect(msg).toContain(`messageId=${messageId},`);
          expect({ msg, traceId, req }).toEqual({ msg, traceId: traceOf('sending failures', user) });
        }
        for (const { customer, user } of logged('out of stock')) expect(customer).toBe(user);
      });
    });

    it('starts a trace for each run of a schedule, and creates no other spans while it is idle', async () => {
      await shops[0]!.post('renewals', 'operator');
      await scheduledRuns(2, 'stored schedule');
      const fromMs = Date.now();
      await scheduledRuns(12); // The Redis engine's periodic commands run in this time.
      const toMs = Date.now();
      await scheduledRuns(1);
      await flush();
      const traces = [...logged('declared schedule'), ...logged('stored schedule')].map(({ traceId }) => traceId);
      expect(new Set(traces).size).toBe(traces.length);
      const idle = collector.spans.filter(({ startMs }) => startMs > fromMs && startMs < toMs);
      expect(idle.map(({ name }) => name)).toContain('process renew');
      expect(idle.filter(({ traceId }) => !traces.includes(traceId)).map(({ name }) => name)).toEqual([]);
    });

    it('logs no warning in an idle restart', async () => {
      const before = warnings();
      await stop();
      shops.push(await Shop.start(project, env));
      await scheduledRuns(3);
      expect(warnings()).toEqual(before);
    });
  });
});
