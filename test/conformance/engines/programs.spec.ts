// Programs as child processes. Jest keeps its own process alive, which hides a program that exits in silence.
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { describeUnless, freePort, startProcess, startRedis, whyLeftOut } from '@trunkline/test-support';

const WAYS = [
  'the module with HTTP',
  'the module without HTTP',
  'a send during a background start',
  'a microservice',
  'a hybrid app',
  "a client's emit",
  "a client's call",
  'a plain bus',
];
const PASSWORD = 'right-password';
/** Long enough for several attempts. */
const RETRIES_MS = 2_000;
let programs = 0;

function run(way: string, engineName: string, engineOptions: object) {
  const settings = JSON.stringify({ way, engineName, engineOptions, service: `program-${++programs}` });
  const options = { env: { ...process.env, NODE_OPTIONS: '' }, timeout: 90_000, killSignal: 'SIGKILL' as const };
  return new Promise((resolve) => {
    execFile(process.execPath, ['test/conformance/engines/program.mjs', settings], options, (error, stdout, stderr) =>
      resolve({ exit: error === null ? 0 : (error.signal ?? error.code), output: stdout + stderr }),
    );
  });
}

const failure = (cause: RegExp) => ({ exit: 1, output: expect.stringMatching(cause) });

/** `optionsOf` returns the engine's options for a port and a password. */
function describeWays(
  engineName: string,
  serverPort: () => number,
  optionsOf: (port: number, password: string) => object,
  loginFailure: RegExp,
) {
  describe.each(WAYS)('%s', (way) => {
    it.concurrent('names an absent server, and exits with 1', async () => {
      const options = { ...optionsOf(await freePort(), PASSWORD), connectTimeoutMs: RETRIES_MS };
      // A send may give up before the first attempt of a background start has failed.
      const cause = way.includes('background') ? /not sent after waiting/ : /ECONNREFUSED/;
      expect(await run(way, engineName, options)).toEqual(failure(cause));
    });

    it.concurrent('names a wrong password, and exits with 1', async () => {
      const options = { ...optionsOf(serverPort(), 'wrong-password'), connectTimeoutMs: 2 * RETRIES_MS };
      expect(await run(way, engineName, options)).toEqual(failure(loginFailure));
    });

    it.concurrent('exits by itself with 0 and no warning, if the server is healthy', async () => {
      const options = { ...optionsOf(serverPort(), PASSWORD), connectTimeoutMs: 30_000 };
      expect(await run(way, engineName, options)).toEqual({ exit: 0, output: 'closed\n' });
    });
  });
}

const dir = mkdtempSync(join(tmpdir(), 'trunkline-programs-'));
const servers: { close(): Promise<unknown> }[] = [];
afterAll(async () => {
  for (const server of servers) await server.close();
  rmSync(dir, { recursive: true, force: true });
});

describeUnless(whyLeftOut('redis-server'), 'on Redis,', () => {
  let port: number;
  beforeAll(async () => {
    const server = await startRedis();
    server.cli('config', 'set', 'requirepass', PASSWORD);
    servers.push(server);
    port = Number(new URL(server.url).port);
  });
  const optionsOf = (at: number, password: string) => ({ url: `redis://:${password}@127.0.0.1:${at}` });
  describeWays('redis', () => port, optionsOf, /WRONGPASS/);
});

describe('on the broker,', () => {
  let port: number;
  beforeAll(async () => {
    port = await freePort();
    const [program, data] = ['apps/broker/bin/trunkline-broker.js', ['--data-dir', join(dir, 'broker')]] as const;
    const user = ['--add-scram', `SCRAM-SHA-256=[name=app,password=${PASSWORD}]`];
    execFileSync(process.execPath, [program, 'format', ...data, '--cluster-id', 'programs', '--node-id', '1', ...user]);
    const listeners = ['--listeners', `SASL_PLAINTEXT://127.0.0.1:${port}`];
    const settings = ['--set', 'http.listener=off', '--set', 'sasl.enabled.mechanisms=SCRAM-SHA-256'];
    const broker = await startProcess(program, ['start', ...data, ...listeners, ...settings]);
    servers.push({ close: () => broker.kill() });
  });
  const optionsOf = (at: number, password: string) => ({
    brokers: [`127.0.0.1:${at}`],
    sasl: { mechanism: 'SCRAM-SHA-256', username: 'app', password },
  });
  describeWays('kafka', () => port, optionsOf, /authentication failed/i);
});

it.each(['a plain bus', 'a microservice'])('%s names a locked data directory, and exits with 1', async (way) => {
  const dataDir = mkdtempSync(join(dir, 'embedded-'));
  servers.push(await EmbeddedBroker.start({ dataDir }));
  expect(await run(way, 'embedded', { dataDir, lockWaitMs: RETRIES_MS })).toEqual(
    failure(/TrunklineError.*(lock|in use)/),
  );
});
