// Runs docs/live-updates.md: two instances of an application, with real socket.io and graphql-ws clients.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startRedis, until } from '@trunkline/test-support';
import { Project, type RunningProgram } from './project.js';
import { compileRecipes, importRecipe, installRecipes } from './recipes.js';

const PACKAGES = [
  ...['common', 'core', 'platform-express', 'websockets', 'platform-socket.io'].map((name) => `@nestjs/${name}@12`),
  '@nestjs/graphql@14.2.2',
  '@nestjs/apollo@14.2.2',
  '@apollo/server@5.5.4',
  '@as-integrations/express5@1.1.2',
  '@socket.io/redis-adapter@8',
  'graphql@16',
  'graphql-ws@6',
  'ioredis@5',
  'socket.io-client@4',
];
/** More than ten per product and instance, at which an EventEmitter warns of a leak by default. */
const CLIENTS = 48;
const PRODUCTS = ['anvil', 'error'];
const PRICES = Array.from({ length: 25 }, (_, index) => index + 1);

type Watch = (url: string, product: string, show: (cents: number) => void) => { unsubscribe(): void; drop(): void };

const project = new Project();
let clients: { watchWithSocketIo: Watch; watchWithGraphQl: Watch };
beforeAll(async () => {
  await installRecipes(project, PACKAGES, [
    'prices.resolver.ts',
    'prices.gateway.ts',
    'live-app.ts',
    'live-clients.ts',
  ]);
  await compileRecipes(project);
  clients = await importRecipe(project, 'live-clients');
});
afterAll(() => project.close());

const engines = {
  'the broker': async () => {
    const broker = project.start('trunkline-broker', ['start', '--listeners=PLAINTEXT://127.0.0.1:0', '--http=off']);
    const [, address] = await broker.printed(/^ready PLAINTEXT:\/\/(\S+)\n/m);
    return { env: { BROKER: address }, close: () => broker.stop() };
  },
  // On Redis, socket.io also uses its Redis adapter.
  Redis: async () => {
    const redis = await startRedis();
    return { env: { REDIS_URL: redis.url }, close: () => redis.close() };
  },
};

describe.each([
  ['socket.io', 'the broker', 'watchWithSocketIo'],
  ['socket.io', 'Redis', 'watchWithSocketIo'],
  ['GraphQL', 'the broker', 'watchWithGraphQl'],
  ['GraphQL', 'Redis', 'watchWithGraphQl'],
] as const)('%s with two instances on %s', (recipe, engineName, watch) => {
  const startEngine = engines[engineName];
  let engine: Awaited<ReturnType<typeof startEngine>>;
  let apps: RunningProgram[] = [];
  let urls: string[];
  beforeAll(async () => {
    engine = await startEngine();
    apps = [0, 1].map(() => project.start('node', ['dist/live-app.js'], { ...engine.env, RECIPE: recipe }));
    urls = await Promise.all(apps.map(async (app) => (await app.printed(/^ready (\S+)\n/m))[1]!));
  });
  afterAll(async () => {
    await Promise.all(apps.map((app) => app.stop()));
    await engine?.close();
  });

  async function publish(url: string, product: string, cents: number): Promise<void> {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' } };
    expect((await fetch(`${url}/prices`, { ...request, body: JSON.stringify({ product, cents }) })).status).toBe(201);
  }

  it('a client gets each event of its product once and in order, until it leaves', async () => {
    const subscriptionsPerInstance = (count: number): Promise<void> =>
      until(
        `each instance has ${count} subscriptions`,
        async () => {
          const responses = await Promise.all(urls.map(async (url) => (await fetch(`${url}/subscriptions`)).json()));
          return responses.every((response) => response === count);
        },
        60_000,
      );
    const centsOf = (product: string): number[] => PRICES.map((cents) => cents + 1_000 * PRODUCTS.indexOf(product));

    const browsers = Array.from({ length: CLIENTS }, (_, index) => {
      const product = PRODUCTS[(index >> 1) % 2]!;
      const seen: number[] = [];
      return { product, seen, ...clients[watch](urls[index % 2]!, product, (cents) => seen.push(cents)) };
    });
    try {
      await subscriptionsPerInstance(CLIENTS / 2);
      for (const product of PRODUCTS)
        for (const cents of centsOf(product)) await publish(urls[cents % 2]!, product, cents);
      const hasLast = ({ product, seen }: (typeof browsers)[number]) => seen.includes(centsOf(product).at(-1)!);
      await until('every client has the last price', () => browsers.every(hasLast), 60_000);

      for (const browser of browsers.slice(0, CLIENTS / 2)) browser.unsubscribe();
      await subscriptionsPerInstance(CLIENTS / 4);
    } finally {
      for (const browser of browsers) browser.drop();
    }
    await subscriptionsPerInstance(0);
    expect(browsers.map(({ seen }) => seen)).toEqual(browsers.map(({ product }) => centsOf(product)));
    for (const app of apps) expect(app.output()).not.toMatch(/Warning|ERROR/);
  });
});
