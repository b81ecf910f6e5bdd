// An app that has `@prometheus-io/client`, first alone and then beside `prom-client`.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Project, tarball } from './project.js';

/** Defines `start()`, which leaves two jobs waiting. */
const APP = `
  const { NestFactory } = require('@nestjs/core');
  const { Bus, TrunklineModule, json, queue } = require('trunkline');
  const client = require('@prometheus-io/client');
  async function start(options) {
    const module = TrunklineModule.forRoot({ service: 'shop', engine: require('trunkline/memory').memory(), ...options });
    const bus = (await NestFactory.createApplicationContext(module, { logger: ['error', 'warn'] })).get(Bus);
    const mail = queue('mail', json());
    bus.declare([mail]);
    await Promise.all([1, 2].map((job) => bus.enqueue(mail, job)));
  }
  function print(...scrapes) {
    const names = ['trunkline_up', 'messaging_client_sent_messages_total', 'trunkline_queue_backlog_jobs'];
    const valuesIn = (text) => names.map((name) => Number(text.match(new RegExp('^' + name + '{.*} (.+)', 'm'))?.[1]));
    console.log(JSON.stringify(scrapes.map(valuesIn)));
    process.exit();
  }`;

const project = new Project();
const run = async (code: string): Promise<unknown> => JSON.parse(await project.runScript('app.cjs', APP + code));

beforeAll(async () => {
  project.write('package.json', '{}');
  await project.run('npm', 'install', tarball(), '@nestjs/common@11', '@nestjs/core@11', '@prometheus-io/client');
});
afterAll(() => project.close());

it.each(['{}', '{ metrics: true }'])(
  'gets the series in its default registry, with the options %s',
  async (options) => {
    expect(project.has('node_modules/prom-client')).toBe(false);
    expect(await run(`start(${options}).then(async () => print(await client.register.metrics()));`)).toEqual([
      [1, 2, 2],
    ]);
  },
);

it('merges the series of the workers of node:cluster', async () => {
  const merged = await run(`
    const cluster = require('node:cluster');
    const registry = new client.AggregatorRegistry();
    const fork = () => new Promise((resolve) => cluster.fork().on('message', (text) => text === 'started' && resolve()));
    if (cluster.isPrimary) Promise.all([fork(), fork()]).then(async () => print(await registry.clusterMetrics()));
    else start().then(() => process.send('started'));`);
  expect(merged).toEqual([[1, 4, 2]]);
});

it('gets the series in both default registries once prom-client is installed too, and can merge them', async () => {
  await project.run('npm', 'install', 'prom-client');
  const scrapes = await run(`
    const registries = [client.register, require('prom-client').register];
    start().then(async () => {
      print(...(await Promise.all([...registries, client.Registry.merge(registries)].map((each) => each.metrics()))));
    });`);
  expect(scrapes).toEqual(Array.from({ length: 3 }, () => [1, 2, 2]));
});
