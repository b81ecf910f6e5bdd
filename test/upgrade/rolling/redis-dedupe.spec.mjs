import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless, startRedis } from '@trunkline/testing';
import { EIGHTH_RELEASE, whyUnavailable } from '../release.mjs';
import { whyNoRedis } from '../requirements.mjs';
import { Deployment, buildVersions } from './deployment.mjs';

/** Both are in one partition. Earlier releases compare ids only within a partition. */
const KEYS = { ada: 'key-0', bob: 'key-4' };

describeUnless(whyUnavailable(EIGHTH_RELEASE) ?? whyNoRedis, `dedupeMs on Redis beside ${EIGHTH_RELEASE}`, () => {
  let versions, deployment, server;
  const senders = {};
  beforeAll(async () => {
    versions = await buildVersions(EIGHTH_RELEASE);
    deployment = new Deployment(versions);
    server = await startRedis();
    const connection = { redisUrl: server.url };
    await deployment.startService('new', 'worker', connection);
    for (const version of ['old', 'new'])
      senders[version] = await deployment.startService(version, 'sender', connection);
  });
  afterAll(async () => {
    await deployment.close();
    await server.close();
    versions.close();
  });

  let count = 0;
  /** Takes sends such as `old ada`, all with one `dedupeId`. Resolves with whether each was stored. */
  async function stored(dedupeId, sends, dedupeMs = 600_000) {
    const ids = [];
    for (const [version, user] of sends.map((send) => send.split(' '))) {
      const key = KEYS[user];
      const [id, marker] = [`job-${count}`, `marker-${count++}`];
      ids.push(id);
      await senders[version].run('enqueue', { id }, { key, dedupeId, dedupeMs });
      await senders[version].run('enqueue', { id: marker }, { key });
      await deployment.handled([marker]); // It follows the job, which has its key.
    }
    return ids.map((id) => deployment.records.some((record) => record.id === id));
  }

  it.each([
    ['holds the window of an earlier sender for every key', ['old ada', 'new ada', 'new bob'], [true, false, false]],
    ['drops the repeat of an earlier sender', ['new ada', 'old ada', 'new ada'], [true, false, false]],
    ['stores another key', ['new ada', 'new bob', 'old bob', 'new bob'], [true, true, false, false]],
  ])('%s', async (title, sends, expected) => {
    expect(await stored(title, sends)).toEqual(expected);
  });

  it("drops an earlier sender's repeat until the longest window has passed", async () => {
    expect(await stored('longest', ['new ada'])).toEqual([true]);
    expect(await stored('longest', ['new bob', 'old ada'], 1)).toEqual([true, false]);
  });

  it.each(['old', 'new'])('ends the window of the %s sender for both', async (first) => {
    const sends = [`${first} ada`, 'old ada', 'new ada', 'old ada'];
    const outcomes = [];
    for (const send of sends) {
      outcomes.push(...(await stored(`short ${first}`, [send], 1)));
      const sentAtMs = Date.now();
      await deployment.waitFor('the end of the window', () => Date.now() > sentAtMs + 1);
    }
    expect(outcomes).toEqual([true, true, true, true]);
  });
});
