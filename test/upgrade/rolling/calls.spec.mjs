import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { describeUnless, freePort, itUnless, startRedis } from '@trunkline/test-support';
import { whyUnavailable } from '../release.mjs';
import { whyNoRedis } from '../requirements.mjs';
import { Deployment, buildVersions } from './deployment.mjs';

const SERVICE = fileURLToPath(new URL('calls-service.mjs', import.meta.url));
const REPLIES_PER_ROUTE = 10;

describeUnless(whyUnavailable(), 'a rolling deploy from the last release and back, under calls', () => {
  let versions;
  let deployment;
  beforeAll(async () => {
    versions = await buildVersions(SERVICE);
  });
  afterAll(() => versions?.close());
  beforeEach(() => {
    deployment = new Deployment(versions);
  });
  afterEach(() => deployment.close());

  const recordsOf = (kind) => deployment.records.filter((record) => record.kind === kind);

  /** Waits for further replies on each route, such as `old to new`. */
  async function waitForReplies(...routes) {
    const earlier = recordsOf('reply').length;
    const countOf = (route) =>
      recordsOf('reply').filter((reply, index) => index >= earlier && `${reply.sentBy} to ${reply.handledBy}` === route)
        .length;
    await deployment.waitFor(`replies from ${routes.join(', ')}`, () => {
      expect(recordsOf('failure')).toEqual([]);
      return routes.every((route) => countOf(route) >= REPLIES_PER_ROUTE);
    });
  }

  async function deployAndRollBack(connection) {
    const start = (version, role) => deployment.startService(version, role, connection);
    const oldResponder = await start('old', 'responder');
    const callers = await Promise.all([start('old', 'caller'), start('new', 'caller')]);
    await waitForReplies('old to old', 'new to old');

    const newResponder = await start('new', 'responder');
    await waitForReplies('old to old', 'old to new', 'new to new');
    await oldResponder.stop();
    await waitForReplies('old to new', 'new to new');

    const rolledBack = await start('old', 'responder');
    await waitForReplies('old to old', 'new to new');
    await newResponder.stop();
    await waitForReplies('old to old', 'new to old');

    await Promise.all(callers.map(({ stop }) => stop()));
    await rolledBack.stop();
    const idsOf = (kind) => recordsOf(kind).map(({ id }) => id);
    expect(recordsOf('failure')).toEqual([]);
    expect(recordsOf('reply').filter(({ id, repliedTo }) => id !== repliedTo)).toEqual([]);
    expect(idsOf('run').toSorted()).toEqual(idsOf('reply').toSorted());
  }

  it('fails no call and runs none twice on the Trunkline broker', async () => {
    const port = await freePort();
    await deployment.startBroker('new', 1, port);
    await deployAndRollBack({ brokers: [`127.0.0.1:${port}`] });
  });

  itUnless(whyNoRedis, 'fails no call and runs none twice on Redis', async () => {
    const server = await startRedis();
    try {
      await deployAndRollBack({ redisUrl: server.url });
    } finally {
      await server.close();
    }
  });
});
