import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { QUICK_JAVA, apacheKafkaJars, itUnless, whyLeftOut } from '@trunkline/test-support';
import { trunkline } from '../../conformance/client/brokers.js';
import { SHORT_WAITS, ShareFixture } from '../../conformance/client/share-fixture.js';
import { run } from './client-process.js';

const PROGRAMS = fileURLToPath(new URL('./programs/', import.meta.url));
const jars = apacheKafkaJars();
const noJava =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');
/** The folder into which `npm run test:share-clients` has installed librdkafka and franz-go. */
const installed = process.env['TRUNKLINE_SHARE_CLIENTS'];
const notInstalled = installed === undefined ? 'run npm run test:share-clients' : undefined;
const JAVA = [...QUICK_JAVA, '-Xmx256M', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', `${jars}/*`];

const WORKERS = [
  ['Java', noJava, 'java', [...JAVA, `${PROGRAMS}ShareWorker.java`]],
  ['librdkafka', notInstalled, join(installed ?? '', 'venv/bin/python'), [`${PROGRAMS}confluent-share.py`]],
  ['franz-go', notInstalled, join(installed ?? '', 'franz-share'), []],
] as const;

describe('share consumers of other clients on our broker', () => {
  let fixture: ShareFixture;
  beforeAll(async () => {
    fixture = await ShareFixture.start(trunkline, SHORT_WAITS);
  });
  afterAll(() => fixture?.close());

  for (const [name, skipReason, command, program] of WORKERS) {
    itUnless(skipReason, `${name} accepts, releases and rejects records, and leaves no lag`, async () => {
      const [topic, groupId] = [await fixture.topic(2), await fixture.group()];
      // More records than one fetch returns, and than the group may lock at once.
      const many = Array.from({ length: 2_500 }, (_, at) => `v${at}`);
      for (let at = 0; at < many.length; at += 250) await fixture.produce(topic, many.slice(at, at + 250), 1);
      await fixture.produce(topic, ['a', 'retry', 'bad', 'slow']);
      const expected = ['a 1', 'retry 2', 'bad 1', 'slow 1', ...many.map((value) => `${value} 1`)];
      const output = await run(command, [...program, fixture.bootstrap, topic, groupId, `${expected.length}`]);
      expect(output.trim().split('\n').toSorted()).toEqual(expected.toSorted());
      const admin = fixture.client.admin();
      const offsets = (await admin.shareGroups.describeOffsets([{ groupId }])).value(groupId);
      expect([0, 1].map((partition) => offsets.value({ topic, partition }))).toMatchObject([
        { startOffset: 4, lag: 0 },
        { startOffset: many.length, lag: 0 },
      ]);
      expect((await admin.groups.describeShare([groupId])).value(groupId).members).toEqual([]);
    });
  }
});
