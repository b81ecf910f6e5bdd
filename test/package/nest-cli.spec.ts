// Runs Nest's CLI, which is installed elsewhere, in a fresh copy of the checkout.
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { freePort } from '@trunkline/test-support';
import { NEST_12 } from './nest-new.js';
import { Project } from './project.js';

const cli = new Project();
const checkout = new Project();
const nest = join(cli.dir, 'node_modules/.bin/nest');

beforeAll(async () => {
  cli.write('package.json', '{}');
  checkout.copyWorkingTree();
  await Promise.all([cli.run('npm', 'install', `@nestjs/cli@${NEST_12.cli}`), checkout.run('npm', 'ci')]);
});
afterAll(() => Promise.all([cli.close(), checkout.close()]));

async function build(app: string): Promise<void> {
  checkout.delete(`apps/${app}/dist`);
  await checkout.run(nest, 'build', app);
  expect(checkout.has(`apps/${app}/dist/main.js`)).toBe(true);
}

it('builds and starts the broker, which the CLI can reach', async () => {
  await build('broker');
  const address = `127.0.0.1:${await freePort()}`;
  const env = { TRUNKLINE_LISTENERS: `PLAINTEXT://${address}`, TRUNKLINE_HTTP_LISTENER: 'off' };
  const broker = checkout.start(nest, ['start', 'broker'], env);
  await broker.printed(/^ready /m);
  const trunkline = (...args: string[]) =>
    checkout.run('node', 'apps/cli/bin/trunkline.js', ...args, '--brokers', address);
  await trunkline('topics', 'create', 'orders');
  expect(await trunkline('topics', 'list')).toContain('orders');
  await broker.stop();
});

it.each(['email', 'query'])('builds and starts the %s service', async (app) => {
  await build(app);
  const service = checkout.start(nest, ['start', app], { EMAIL_PORT: '0', QUERY_PORT: '0', QUERY_ROWS: '1000' });
  const [, url] = await service.printed(/^ready (\S+)\n/m);
  expect((await fetch(`${url}/health/ready`)).status).toBe(200);
  await service.stop();
});
