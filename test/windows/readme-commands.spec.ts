// The commands of the README, in a checkout with CRLF line ends that `npm run prepare` has built under Wine.
import { exec, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, expect, it } from '@jest/globals';
import { freePort, until } from '@trunkline/test-support';

const cwd = process.env['TRUNKLINE_WINDOWS_CLONE'];
if (cwd === undefined) throw new Error('run these tests with "npm run test:windows"');
const WAIT_MS = 480_000;

let stopDemo: (() => Promise<unknown>) | undefined;
afterEach(() => stopDemo?.());

it('npm start sends an order and a query, and e-mails the result', async () => {
  expect(readFileSync(join(cwd, 'scripts/start.mjs'), 'utf8')).toContain('\r\n');
  rmSync(join(cwd, '.trunkline'), { recursive: true, force: true });
  const env: NodeJS.ProcessEnv = { ...process.env, QUERY_ROWS: '20000', DEMO_TRAFFIC: '0' };
  for (const name of ['TRUNKLINE', 'EMAIL', 'QUERY', 'INBOX', 'CONSOLE']) env[`${name}_PORT`] = `${await freePort()}`;
  // Wine's taskkill cannot kill a tree, so the demo reports its process id.
  const reportPid = `if (process.argv[1]?.endsWith('start.mjs')) console.log('pid ' + process.pid)`;
  env['NODE_OPTIONS'] += ` --import data:text/javascript,${encodeURIComponent(reportPid)}`;
  const npm = spawn('npm start', { cwd, env, shell: true });
  const closed = once(npm, 'close');
  let output = '';
  for (const stream of [npm.stdout, npm.stderr]) stream.on('data', (text) => (output += text));
  stopDemo = () => {
    if (npm.exitCode === null) process.kill(Number(/^pid (\d+)/m.exec(output)?.[1]));
    return closed;
  };
  await until('the demo is ready or has failed', () => /^ready/m.test(output) || npm.exitCode !== null, WAIT_MS);
  expect(output).toContain('event orders.placed -> job email.send -> SMTP');
  expect(output).toContain('job query.jobs -> event query.finished -> job email.send -> SMTP');
  expect(output).toMatch(/^ready/m);
  const get = (name: string, path: string) => fetch(`http://127.0.0.1:${env[`${name}_PORT`]}${path}`);
  expect(await (await get('INBOX', '/mails')).json()).toHaveLength(2);
  expect(await (await get('CONSOLE', '/')).text()).toContain('<script');

  await stopDemo();
  const isStopped = async (name: string) => (await get(name, '/').catch(() => undefined)) === undefined;
  for (const name of ['EMAIL', 'QUERY']) await until(`${name} has exited too`, () => isStopped(name), 60_000);
});

it('npm test runs a spec', async () => {
  const { stdout } = await promisify(exec)('npm test -- libs/platform/src/node-checksum.spec.ts', { cwd });
  expect(stdout).toMatch(/^[1-9]\d* passed, 0 failed/m);
});
