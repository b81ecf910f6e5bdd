import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { build } from 'esbuild';
import { Project, tarball } from './project.js';

const manifest = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
const ENTRIES = Object.keys(manifest.exports)
  .filter((path) => path !== './package.json')
  .map((path) => `trunkline${path.slice(1)}`);
const ADDONS = Object.keys(manifest.optionalDependencies).toSorted();
/** Nest loads these only for features that the app does not use. Its CLI makes webpack skip them. */
const UNUSED_BY_NEST = [
  '@nestjs/platform-express',
  '@nestjs/websockets',
  '@grpc/grpc-js',
  '@grpc/proto-loader',
  'kafkajs',
  'mqtt',
  'nats',
  'amqplib',
  'amqp-connection-manager',
];

/** Sends a record in each format that has an addon, validates a DTO, and prints what it has loaded. */
const PROGRAM = `
  import 'reflect-metadata';
  import { IsInt } from 'class-validator';
  ${ENTRIES.map((entry, index) => `import * as entry${index} from '${entry}';`).join('\n')}
  import { dto } from 'trunkline';
  import { Bus, nodeClock as clock, nodeRandom as random, queue, text } from 'trunkline/bus';
  import { EmbeddedBroker } from 'trunkline/embedded';
  import { kafka } from 'trunkline/kafka';

  async function main() {
    const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
    const received = [];
    for (const compression of ['snappy', 'lz4']) {
      const bus = new Bus({ service: 'shop', engine: kafka({ brokers: [broker.bootstrap], compression }), clock, random });
      const files = queue(compression, text());
      const length = new Promise((resolve) => bus.work(files, (file) => resolve(file.length)));
      await bus.start();
      await bus.enqueue(files, Array.from({ length: 20_000 }, () => Math.random().toFixed(3)).join(''));
      received.push(await length);
      await bus.close();
    }
    await broker.close();
    class Line {}
    IsInt()(Line.prototype, 'count');
    const entries = [${ENTRIES.map((_, index) => `entry${index}`).join()}].filter((entry) => Object.keys(entry).length > 0);
    const addons = process.report.getReport().sharedObjects.filter((file) => file.endsWith('.node'));
    const { required } = dto(Line).jsonSchema();
    console.log(JSON.stringify({ entries: entries.length, received, required, addons: addons.length }));
  }
  main();`;

const app = new Project();
/** Has no node_modules. */
const deployed = new Project();

beforeAll(async () => {
  app.write('package.json', '{}');
  const nest = ['common', 'core', 'microservices'].map((name) => `@nestjs/${name}@11`);
  await app.run(
    'npm',
    'install',
    '--ignore-scripts',
    tarball(),
    ...nest,
    'ioredis',
    'avsc',
    'webpack@5',
    '@vercel/nft',
  );
  app.write('main.mjs', PROGRAM);
});
afterAll(() => Promise.all([app.close(), deployed.close()]));

async function expectToRun(project: Project, file: string, addons: number): Promise<void> {
  const result = JSON.parse(/^\{"entries.*/m.exec(await project.run('node', file))![0]);
  expect(result).toEqual({ entries: ENTRIES.length, received: [100_000, 100_000], required: ['count'], addons });
}

/** Resolves with the errors, and with the warnings about Trunkline's own files. */
async function webpack(entry: string, dir: string): Promise<string[]> {
  const code = `
    const webpack = require('webpack');
    const unused = ${JSON.stringify(UNUSED_BY_NEST)};
    const plugins = [new webpack.IgnorePlugin({ checkResource: (name) => unused.some((one) => name.startsWith(one)) })];
    const output = { path: ${JSON.stringify(dir)}, filename: 'main.cjs' };
    webpack({ entry: './${entry}', target: 'node', mode: 'none', externals: [], output, plugins }, (error, stats) => {
      const { errors, warnings } = stats.toJson({ all: false, errors: true, warnings: true });
      const own = warnings.filter(({ moduleName, message }) => /trunkline/.test(moduleName) && !/Can't resolve/.test(message));
      console.log(JSON.stringify([...errors, ...own].map(({ moduleName, message }) => moduleName + ': ' + message)));
    });`;
  return JSON.parse(await app.runScript('build.cjs', code));
}

it('an ordinary install uses the native addons', () => expectToRun(app, 'main.mjs', ADDONS.length));

it.each([
  ['traced.mjs', "import 'trunkline/kafka';"],
  ['traced.cjs', "require('trunkline/kafka');"],
])('a file tracer finds the native addons from %s', async (entry, source) => {
  const code = `
    const { nodeFileTrace } = require('@vercel/nft');
    nodeFileTrace(['${entry}']).then(({ fileList }) => console.log([...fileList].join('\\n')));`;
  app.write(entry, source);
  const binaries = (await app.runScript('trace.cjs', code)).split('\n').filter((file) => file.endsWith('.node'));
  expect(['crc32', 'lz4', 'snappy'].filter((name) => !binaries.some((file) => file.includes(name)))).toEqual([]);
});

describe("webpack's bundle", () => {
  it('of every entry point runs without node_modules', async () => {
    expect(await webpack('main.mjs', join(deployed.dir, 'webpack'))).toEqual([]);
    await expectToRun(deployed, 'webpack/main.cjs', 0);
  });

  it('uses the native addons that are installed beside it', async () => {
    for (const file of readdirSync(join(deployed.dir, 'webpack')))
      app.write(`dist/${file}`, deployed.read(`webpack/${file}`));
    await expectToRun(app, 'dist/main.cjs', ADDONS.length);
  });

  it('uses the package of a schema registry codec that is installed beside it', async () => {
    const code = `
      const registry = require('trunkline/schema-registry').schemaRegistry({ url: 'http://127.0.0.1:1' });
      console.log(typeof registry.avro({ type: 'record', name: 'Order', fields: [] }).encode);`;
    app.write('avro.cjs', code);
    expect(await webpack('avro.cjs', join(app.dir, 'avro'))).toEqual([]);
    expect(await app.run('node', 'avro/main.cjs')).toBe('function');
  });
});

it.each([
  { format: 'cjs', file: 'main.cjs', js: '' },
  {
    format: 'esm',
    file: 'main.mjs',
    js: "const require = (await import('node:module')).createRequire(import.meta.url);",
  },
] as const)("esbuild's $format bundle of every entry point runs without node_modules", async ({ format, file, js }) => {
  const [entryPoints, outfile] = [[join(app.dir, 'main.mjs')], join(deployed.dir, file)];
  const options = { bundle: true, platform: 'node', external: UNUSED_BY_NEST, logLevel: 'silent' } as const;
  const { warnings } = await build({ ...options, entryPoints, outfile, format, banner: { js } });
  expect(warnings).toEqual([]);
  await expectToRun(deployed, file, 0);
});
