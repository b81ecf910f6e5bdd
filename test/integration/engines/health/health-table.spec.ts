// Every situation that the manual calls `down`, through the health indicator of a Nest app.
import { afterAll, describe, expect, it } from '@jest/globals';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { HANDLER_SITUATIONS } from '../../health/handlers.js';
import { INTEGRATION_SITUATIONS, closePostgres } from '../../health/integrations.js';
import { OUTAGES } from '../../health/outages.js';
import { BROKER_SITUATIONS } from '../../health/rights.js';
import { type Course, type Role, Scene, type Situation, WAIT_MS } from '../../health/scene.js';
import { type Server, type ServerKind, startServer } from '../../health/servers.js';

const CASES = [...OUTAGES, ...BROKER_SITUATIONS, ...HANDLER_SITUATIONS, ...INTEGRATION_SITUATIONS].flatMap(
  (situation) =>
    situation.on.flatMap((kind) => situation.roles.map((role) => [situation.name, kind, role, situation] as const)),
);

const shared: Partial<Record<ServerKind, Promise<Server>>> = {};

/** Waits for a result of `check()`, and fails with the last one. */
async function expectHealth(scene: Scene, { checkOptions }: Course, expected: { status: string; message?: unknown }) {
  const matches = async () => expect(await scene.check(checkOptions)).toMatchObject(expected);
  await until(`health is ${expected.status}`, () => matches().then(() => true), WAIT_MS);
}

async function runCase(_: string, kind: ServerKind, role: Role, { ownServer, arrange }: Situation) {
  const server = await (ownServer ? startServer(kind, ownServer) : (shared[kind] ??= startServer(kind)));
  const scene = new Scene(server, role);
  if (ownServer) scene.defer(() => server.close());
  try {
    const course = await arrange(scene);
    const { cause, begin, end } = course;
    if (begin !== undefined) await expectHealth(scene, course, { status: 'up' });
    await begin?.();
    const message = typeof cause === 'string' ? expect.stringContaining(cause) : expect.stringMatching(cause);
    await expectHealth(scene, course, { status: 'down', message });
    if (begin !== undefined) expect(await scene.readiness()).toBe('up');
    await end();
    await expectHealth(scene, course, { status: 'up' });
  } finally {
    await scene.close();
  }
}

describeUnless(whyLeftOut('redis-server') ?? whyLeftOut('postgresql'), 'health is down while', () => {
  afterAll(async () => {
    for (const server of Object.values(shared)) await (await server).close();
    await closePostgres();
  });

  it.concurrent.each(CASES.filter(([, kind]) => kind !== 'memory'))('%s (%s, %s)', runCase, 4 * WAIT_MS);
});

// The fast clock needs an event loop that is otherwise idle.
describe('after minutes, health is down while', () => {
  it.each(CASES.filter(([, kind]) => kind === 'memory'))('%s (%s, %s)', runCase, 4 * WAIT_MS);
});
