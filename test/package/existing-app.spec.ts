import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type RedisServer, startRedis } from '@trunkline/test-support';
import { build } from 'esbuild';
import { Project, tarball } from './project.js';

const app = new Project();
/** Has no node_modules. */
const deployed = new Project();

beforeAll(async () => {
  const dependencies = { '@nestjs/common': '11', '@nestjs/core': '11' };
  app.write('package/package.json', JSON.stringify({ name: 'framework', version: '1.0.0', dependencies }));
  await app.run('tar', '-czf', 'framework.tgz', 'package');
  app.write('package.json', '{}');
  await app.run('npm', 'install', './framework.tgz', tarball(), 'ioredis');
});
afterAll(() => Promise.all([app.close(), deployed.close()]));

it('an app that gets Nest through its framework has only that Nest', () => {
  const packages = Object.entries<{ version: string }>(JSON.parse(app.read('package-lock.json')).packages);
  const nest = packages.filter(([path]) => /@nestjs\/(core|common)$/.test(path));
  expect(nest.map(([path, { version }]) => `${path} ${parseInt(version)}`)).toEqual([
    'node_modules/@nestjs/common 11',
    'node_modules/@nestjs/core 11',
  ]);
});

describe("a producer in esbuild's bundle", () => {
  const BANNER = "const require = (await import('node:module')).createRequire(import.meta.url);";
  let broker: EmbeddedBroker;
  let redis: RedisServer;

  beforeAll(async () => {
    broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
    redis = await startRedis();
  });
  afterAll(() => Promise.all([broker.close(), redis.close()]));

  describe.each([
    { format: 'cjs', file: 'producer.cjs', js: '' },
    { format: 'esm', file: 'producer.mjs', js: BANNER },
  ] as const)('as $format', ({ format, file, js }) => {
    it.each([
      ['redis', () => ({ url: redis.url })],
      ['kafka', () => ({ brokers: [broker.bootstrap] })],
      ['embedded', () => ({ dataDir: format })],
      ['memory', () => ({})],
    ])('enqueues a job on %s', async (engine, options) => {
      const contents = `
        import { Bus, json, nodeClock as clock, nodeRandom as random, queue } from 'trunkline/bus';
        import { ${engine} as engine } from 'trunkline/${engine}';
        const bus = new Bus({ service: 'shop', engine: engine(${JSON.stringify(options())}), clock, random });
        bus.start().then(async () => {
          await bus.enqueue(queue('orders', json()), { id: 7 });
          await bus.close();
          console.log('stored');
        });`;
      const [stdin, outfile] = [{ contents, resolveDir: app.dir }, join(deployed.dir, file)];
      const { warnings } = await build({ stdin, outfile, format, banner: { js }, bundle: true, platform: 'node' });
      expect(warnings).toEqual([]);
      expect(await deployed.run('node', file)).toMatch(/^stored$/m);
    });
  });
});
