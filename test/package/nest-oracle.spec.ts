// Runs the table of test/integration/nest-oracle on the newest release of each major version of Nest.
import { readFileSync, readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import ts from 'typescript';
import { type ObserveCollector, startObserveCollector } from './observe-collector.js';
import { Project, tarball } from './project.js';

const SOURCES = new URL('../integration/nest-oracle/', import.meta.url);

/** For each, the body of a function that returns a part of the oracle's `Setup`. */
const INSTRUMENTS = {
  'no instrument': 'return {};',
  'a mock instrument': "return { instrument: (await import('./instrument.js')).BINDING_INSTRUMENT };",
  Observe: `
    const { ObserveModule, ObserveInstrument } = (await import('@nestjs/observe')).createObserveModule();
    const options = { appKey: 'key', appSecret: 'secret', serviceId: 'shop', flushInterval: 1000 };
    return { instrument: ObserveInstrument, imports: [ObserveModule.forRoot(options)] };`,
};

const tableScript = (major: number, setup: string) => `
import { check, recipesFor } from './oracle.js';
async function setup() { ${setup} }
let passed = 0;
for (const recipe of recipesFor(${major})) {
  const report = (error) => console.log(recipe.name, error.message);
  await check(recipe, await setup()).then(() => passed++, report);
}
console.log(passed + ' passed');`;

const OBSERVED_APP = `
import { Injectable } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { TracerService } from '@nestjs/observe';
import { Bus, TrunklineModule, Work, json, queue } from 'trunkline';
import { embedded } from 'trunkline/embedded';

const Render = queue('invoices.render', json(), { tracked: true, retry: { attempts: 1 } });
@Injectable()
class Invoices {
  constructor(private readonly tracer: TracerService) {}
  @Work(Render)
  async render() {
    throw new Error('no ' + (await this.tracer.createSpan('lookup', () => 'template')));
  }
}
const { instrument, imports } = await (async () => { ${INSTRUMENTS.Observe} })();
imports.push(TrunklineModule.forRoot({ service: 'shop', engine: embedded() }));
const app = await NestFactory.create({ module: class App {}, imports, providers: [Invoices] }, { instrument });
await app.listen(0, '127.0.0.1');
await app.get(Bus).enqueue(Render, {}, { id: 'a' });
await app.get(Bus).job(Render, 'a').result().catch((error) => console.log('result: ' + error.message));`;

function compile(source: string): string {
  const decorators = { experimentalDecorators: true, emitDecoratorMetadata: true };
  const compilerOptions = { ...decorators, target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext };
  return ts.transpileModule(source, { compilerOptions }).outputText;
}

describe.each<[number, (keyof typeof INSTRUMENTS)[]]>([
  [10, ['no instrument']], // It has no such option.
  [11, ['no instrument', 'a mock instrument']],
  [12, ['no instrument', 'Observe']],
])('on Nest %i', (major, instruments) => {
  const hasObserve = instruments.includes('Observe');
  let collector: ObserveCollector;
  let project: Project;

  beforeAll(async () => {
    collector = await startObserveCollector();
    project = new Project({ ...collector.env, npm_config_prefer_offline: 'false' });
    project.write('package.json', '{ "type": "module" }');
    const nest = ['common', 'core', 'microservices', 'platform-express'].map((name) => `@nestjs/${name}@${major}`);
    const recipes = [
      '@nestjs/cache-manager@12',
      'cache-manager@8',
      `@nestjs/config@${major === 10 ? 4 : 12}`,
      'class-validator@0.14',
      'zod@4',
    ];
    const others = [...recipes, ...(hasObserve ? ['@nestjs/observe@0.3.3'] : [])];
    await project.run('npm', 'install', '--ignore-scripts', tarball(), ...nest, ...others);
    for (const name of readdirSync(SOURCES).filter((each) => !each.includes('.spec.')))
      project.write(name.replace(/ts$/, 'js'), compile(readFileSync(new URL(name, SOURCES), 'utf8')));
  });
  afterAll(async () => {
    await project?.close();
    collector?.close();
  });

  it.each(instruments)('a call and a job agree with a route, with %s', async (name) => {
    expect(await project.runScript('table.js', tableScript(major, INSTRUMENTS[name]))).toMatch(/^[1-9]\d+ passed$/);
  });

  if (!hasObserve) return;
  it('Observe reports a failed job with its own span', async () => {
    project.write('observed.js', compile(OBSERVED_APP));
    const app = project.start('node', ['observed.js']);
    expect((await app.printed(/^result: .*\n/m))[0]).toContain('no template');
    const report = () =>
      collector.batches.map((each) => JSON.stringify(each)).find((each) => each.includes('"invoices.render"'));
    await until('the job is reported', () => report() !== undefined, 60_000);
    for (const value of ['trunkline', 'lookup', 'no template']) expect(report()).toContain(`"${value}"`);
  });
});
