import { once } from 'node:events';
import { cpSync, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { freePort } from '@trunkline/testing';
import { GETTING_STARTED, expectEndToEndTestsToPass } from './getting-started.js';
import { type NodeChoice, Project } from './project.js';

export interface NestCli {
  cli: string;
  node: NodeChoice;
  flags: readonly string[];
}

export const NEST_12: NestCli = { cli: '12.0.15', node: 'checkout', flags: ['--no-interactive'] };
export const NEST_11: NestCli = { cli: '11.0.24', node: 'machine', flags: [] };

/** Declares the tests of docs/getting-started.md. `install` adds Trunkline to the generated project. */
export function gettingStartedTests(
  { cli, node, flags }: NestCli,
  install: (project: Project) => Promise<unknown>,
): void {
  let project: Project;
  let port: number;
  // The project of Nest 12 reports telemetry, which must not leave this machine.
  const collector = createServer((request, response) => request.resume().on('end', () => response.end('{}')));

  beforeAll(async () => {
    const collectorPort = await freePort();
    await once(collector.listen(collectorPort, '127.0.0.1'), 'listening');
    port = await freePort();
    project = new Project(node, { OBSERVE_ENDPOINT: `http://127.0.0.1:${collectorPort}`, PORT: String(port) });
    project.write('package.json', '{}');
    await project.run('npm', 'install', `@nestjs/cli@${cli}`);
    await project.run('nest', 'new', 'shop', '--package-manager=npm', '--skip-git', '--skip-install', ...flags);
    cpSync(join(project.dir, 'shop'), project.dir, { recursive: true });
    project.delete('shop');
    await install(project);
    await GETTING_STARTED.writeFiles(project);
  });
  afterAll(async () => {
    await project?.close();
    collector.close();
  });

  it('starts, sends a receipt, returns a price and serves the console', async () => {
    const app = project.start('sh', ['-c', GETTING_STARTED.commands('npm start')[0]!]);
    await app.printed(/successfully started/);
    const curl = (command: string) =>
      project.run('sh', '-c', `${command.replace('3000', String(port))} --silent --retry 5 --retry-connrefused`);
    const [order, price] = GETTING_STARTED.commands('curl');
    await curl(order!);
    await app.printed(/Receipt sent to ada@example\.com/);
    expect(await curl(price!)).toBe('25');
    const [, path, token] = await app.printed(/Log in at (\/trunkline\/)\?token=(\S+)/);
    const get = (rest: string) =>
      fetch(`http://localhost:${port}${path}${rest}`, { headers: { authorization: `Bearer ${token}` } });
    expect((await get('')).headers.get('content-type')).toContain('text/html');
    expect(await (await get('api/queues')).text()).toContain('receipts.send');
    await app.stop();
    expect(existsSync(join(project.dir, '.trunkline'))).toBe(true);
  });

  it('passes the generated unit test', async () => {
    expect(await project.run('npm', 'test')).toMatch(/Tests:? +1 passed/);
  });

  it('passes the generated end-to-end test and a second one, without the data directory', async () => {
    project.delete('.trunkline');
    await expectEndToEndTestsToPass(project);
    expect(existsSync(join(project.dir, '.trunkline'))).toBe(false);
  });
}
