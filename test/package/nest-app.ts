import { cpSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { itUnless, startRedis, until } from '@trunkline/test-support';
import { GETTING_STARTED, expectEndToEndTestsToPass } from './getting-started.js';
import { generateApp } from './nest-new.js';
import { Project, tarball } from './project.js';

export interface NestApp {
  /** The version of `@nestjs/cli` that generates the project. */
  readonly cli: string;
  readonly newFlags: readonly string[];
  readonly platform: 'Express' | 'Fastify';
  /** Installed beside what the generated project has. */
  readonly packages: readonly string[];
  /** Arguments of `nest build`, one string per build. */
  readonly builds: readonly string[];
}

/** Tools of the generated project that are slow to install and take no part in building or testing. */
const UNUSED_TOOLS = /lint|prettier|globals|mau|coverage/;

/** Keeps the generated sources where neither builds nor test runners look. */
const GENERATED = 'node_modules/.generated';

/** Generates a project with `nest new`, installs the tarball, and builds, runs and tests the shop in it. */
export function describeNestApp(title: string, app: NestApp): void {
  describe(title, () => {
    const project = new Project();
    beforeAll(() => generate(project, app));
    afterAll(() => project.close());

    it('passes a trunkline/testing test with its stock test runner', async () => {
      expect(await project.run('npm', 'test')).toMatch(/Tests:? +2 passed/);
    });

    it.each(app.builds)('runs on the embedded engine after nest build %s', async (flags) => {
      project.delete('dist');
      await project.run('nest', 'build', ...flags.split(' '));
      await exercise(project, { DATA_DIR: join(project.dir, 'data', flags) }, !flags.includes('--bundle-dependencies'));
    });

    it('runs on Redis', async () => {
      const redis = await startRedis();
      try {
        await exercise(project, { REDIS_URL: redis.url }, !app.builds.at(-1)!.includes('--bundle-dependencies'));
      } finally {
        await redis.close();
      }
    });

    it('injects the inbox only with the outbox option', async () => {
      project.write('outbox-injection.mjs', readFileSync(new URL('outbox-injection.mjs', import.meta.url), 'utf8'));
      expect(await project.run('node', 'outbox-injection.mjs')).toContain('with: PostgresInbox, without: Mock');
    });

    it('passes the tests of docs/kafka-for-tests.md', async () => {
      const examples = 'test/examples/recipes/kafka-for-tests';
      const extension = JSON.parse(project.read('package.json')).type === 'module' ? '.js' : '';
      for (const name of readdirSync(examples)) {
        const code = readFileSync(join(examples, name), 'utf8').replace(".js'", `${extension}'`);
        project.write(`src/kafka/${name.replace('.test.', '.spec.')}`, code);
      }
      const output = await project.run('npm', 'test', '--', 'kafka/');
      expect(output).toMatch(/Test (Suites:|Files) +2 passed/);
      expect(output).not.toMatch(/did not exit|failed to exit/);
    });

    const whyNot = Number.parseInt(app.cli) < 11 ? 'the page is for Nest 11 and 12' : undefined;
    itUnless(whyNot, 'passes the end-to-end tests of docs/getting-started.md', async () => {
      project.delete('src');
      cpSync(join(project.dir, GENERATED), project.dir, { recursive: true });
      await GETTING_STARTED.writeFiles(project);
      await expectEndToEndTestsToPass(project);
    });
  });
}

async function generate(project: Project, { cli, newFlags, platform, packages }: NestApp): Promise<void> {
  await generateApp(project, { cli, flags: newFlags }, { omittedTools: UNUSED_TOOLS });
  const manifest = JSON.parse(project.read('package.json'));
  await project.run('npm', 'install', tarball(), 'kafkajs@2', ...packages);
  for (const path of ['src', 'test']) {
    cpSync(join(project.dir, path), join(project.dir, GENERATED, path), { recursive: true });
    project.delete(path);
  }

  const sources = new URL('app/', import.meta.url);
  const adapter = `export { ${platform}Adapter as HttpAdapter } from '@nestjs/platform-${platform.toLowerCase()}';\n`;
  project.write('src/http-adapter.ts', adapter);
  for (const name of readdirSync(sources)) {
    const code = readFileSync(new URL(name, sources), 'utf8');
    // A CommonJS project imports its own files without an extension.
    project.write(`src/${name}`, manifest.type === 'module' ? code : code.replaceAll(".js';", "';"));
  }
}

async function exercise(project: Project, env: NodeJS.ProcessEnv, hasPage: boolean): Promise<void> {
  const app = project.start('node', ['dist/main.js'], env);
  const [, url] = await app.printed(/^ready (\S+)\n/m);
  const get = async (path: string): Promise<unknown> => (await fetch(`${url}/${path}`)).json();

  await fetch(`${url}/orders/ada@example.com`, { method: 'POST' });
  await until('the order has become a finished job', async () => JSON.stringify(await get('sent')) !== '[]');
  expect(await get('sent')).toEqual(['ada@example.com']);
  expect(await get('price/anvil')).toEqual({ price: 5 });
  expect(await get('price/dynamite')).toEqual({ error: expect.stringContaining('Forbidden') });
  expect(await get('greet/ada')).toEqual({ text: 'hello ada, call 1' });
  expect(await get('greet/bob')).toEqual({ text: 'hello bob, call 1' });
  expect(await get('double/21')).toEqual({ amount: 42 });
  expect(JSON.stringify(await get('asyncapi.json'))).toContain('"format":"email"');
  expect(await get('health')).toMatchObject({ trunkline: { status: 'up' } });
  await exerciseConsole(`${url}/admin/bus`, hasPage);

  await app.stop();
  expect(app.output()).toContain('TrunklineModule dependencies initialized');
  expect(app.output()).toContain('Shop.confirm');
  expect(app.output()).not.toContain('Warning');
  expect(app.output()).not.toContain('Retries may not work');
}

/** An app that bundles its dependencies has the console's API, but needs `pageDirectory` for its page. */
async function exerciseConsole(url: string, hasPage: boolean): Promise<void> {
  const get = (path: string): Promise<Response> => fetch(new URL(path, `${url}/`), { headers: { 'x-staff': 'yes' } });
  expect((await fetch(`${url}/api/overview`)).status).toBe(403);
  expect((await get('api/overview')).status).toBe(200);
  if (!hasPage) return;
  const [, script = ''] = /src="([^"]+)"/.exec(await (await get('queues')).text()) ?? [];
  expect((await get(script)).headers.get('content-type')).toContain('text/javascript');
}
