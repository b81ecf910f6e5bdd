import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, it, expect, jest } from '@jest/globals';
import { Transport } from '@nestjs/microservices';
import { type TestProcess, freePort, startProcess, startRedis, until } from '@trunkline/test-support';
import { startTrunkline } from '../conformance/engines/trunkline-process.js';

jest.setTimeout(300_000); // The tests start 40 applications between them.

const APPS = { module: undefined, transport: {}, replaces: { replaces: Transport.REDIS } };
const GAVE_UP = /gave up (sends|emits|acknowledging)/;
const cleanUps: (() => Promise<void>)[] = [];
afterAll(() => Promise.all(cleanUps.map((cleanUp) => cleanUp())));

const runsOf = ({ lines }: TestProcess) => lines.filter((line) => line.startsWith('run')).toSorted();
const runsFor = (kind: string, ...values: string[]) =>
  (kind === 'module' ? ['event', 'job'] : ['event']).flatMap((pattern) =>
    values.map((each) => `run ${pattern} ${each}`),
  );

/** Starts a server, and an application for each name such as `module-ack`: its kind, and what it has pending. */
async function deploy(engine: string, names: string[], workMs: number) {
  const server = engine === 'Redis' ? await startRedis() : await startTrunkline(await freePort());
  cleanUps.push(() => server.close());
  const address = 'url' in server ? { url: server.url } : { brokers: [server.bootstrap] };
  const apps = [];
  for (const service of names) {
    const [kind, pending] = service.split('-') as [keyof typeof APPS, string?];
    const start = (more = {}) => {
      const settings = JSON.stringify({ address, service, transport: APPS[kind], ...more });
      return startProcess('test/e2e/outage-app.mjs', [settings], {}, (app) => cleanUps.push(() => app.kill()));
    };
    const app = await start({ pending, workMs });
    if (pending && pending !== 'http')
      await until('its handlers run', () => runsOf(app).length === runsFor(kind, pending).length);
    apps.push({ service, kind, pending, app, start });
  }
  return { server, apps };
}

it.concurrent.each([
  ['Redis', 'SIGKILL'],
  ['Redis', 'SIGSTOP'],
  ['the broker', 'SIGKILL'],
  ['the broker', 'SIGSTOP'],
])('a shutdown ends in time after %s has received %s', async (engine, signal) => {
  const names = ['module', 'module-ack', 'module-send', signal === 'SIGKILL' ? 'transport-send' : 'replaces-send'];
  const { server, apps } = await deploy(engine, names, 8_000);
  process.kill(server.pid, signal);
  const sinceMs = performance.now();
  const stopped = apps.map(async ({ service, pending, app }) => {
    const code = await app.stop();
    const seconds = (performance.now() - sinceMs) / 1_000;
    const isInTime = pending === undefined ? seconds < 10 : seconds > 25 && seconds < 29;
    const gaveUp = app.lines.some((line) => GAVE_UP.test(line));
    return { service, code, time: isInTime ? 'in time' : seconds, gaveUp };
  });
  expect(await Promise.all(stopped)).toEqual(
    apps.map(({ service, pending }) => ({ service, code: 0, time: 'in time', gaveUp: pending !== undefined })),
  );
});

it.concurrent.each([
  ['Redis', 'SIGKILL'],
  ['Redis', 'SIGSTOP'],
  ['the broker', 'SIGKILL'],
  ['the broker', 'SIGSTOP'],
])('an HTTP request does not hold up a shutdown after %s has received %s', async (engine, signal) => {
  const { server, apps } = await deploy(engine, ['module-http', 'transport-http', 'replaces-http'], 8_000);
  process.kill(server.pid, signal);
  const sinceMs = performance.now();
  const stopped = apps.map(async ({ service, app }) => {
    const code = await app.stop();
    const seconds = (performance.now() - sinceMs) / 1_000;
    return { service, code, time: seconds < 29 ? 'in time' : seconds, responded: app.lines.includes('response done') };
  });
  expect(await Promise.all(stopped)).toEqual(
    apps.map(({ service }) => ({ service, code: 0, time: 'in time', responded: true })),
  );
});

it.concurrent.each(['Redis', 'the broker'])('a shutdown repeats nothing while %s restarts', async (engine) => {
  const { server, apps } = await deploy(engine, ['module-ack', 'module-send', 'replaces-ack'], 0);
  await server.kill();
  await Promise.all([...apps.map(({ app }) => app.stop()), sleep(2_000).then(() => server.start())]);
  for (const { kind, pending, app, start } of apps) {
    const next = await start();
    next.child.kill('SIGUSR2');
    await until(
      'the last messages have run',
      () => runsFor(kind, 'last').every((run) => next.lines.includes(run)),
      60_000,
    );
    expect({ runs: runsOf(next), gaveUp: app.lines.filter((line) => GAVE_UP.test(line)) }).toEqual({
      runs: pending === 'send' ? runsFor(kind, 'last', 'result') : runsFor(kind, 'last'),
      gaveUp: [],
    });
  }
});
