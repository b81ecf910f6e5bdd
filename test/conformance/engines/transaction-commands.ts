import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { NodeNetwork, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { Produce } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { until } from '@trunkline/test-support';
import { TestCli } from '../../../apps/cli/src/in-process.js';

const WAIT_MS = 60_000;

/** The broker setting that lets a late batch open a transaction of which the coordinator knows nothing. */
export const WITHOUT_VERIFICATION = { 'transaction.partition.verification.enable': 'false' };

/** `trunkline transactions`, on a broker with {@link WITHOUT_VERIFICATION}. */
export function describeTransactionCommands(bootstrap: () => string): void {
  const cli = new TestCli(bootstrap);
  let client: KafkaClient;
  beforeAll(async () => {
    const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
    client = new KafkaClient({ bootstrap: bootstrap() }, ports);
    (await client.admin().topics.create(['open', 'hanging'].map((name) => ({ name, partitions: 1 })))).check();
  }, WAIT_MS);
  afterAll(() => client.close());

  const findHanging = async (...args: string[]) => (await cli.json('transactions', 'find-hanging', ...args))[0];
  const abortAt = (topic: string, offset: number, ...args: string[]) =>
    cli.run(['transactions', 'abort', '--topic', topic, '--partition', '0', '--start-offset', String(offset), ...args]);
  const committedValues = async (topic: string) =>
    (await cli.output('consume', topic, '--export'))
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line).value);

  it(
    'lists, describes and aborts a running transaction, which is not hanging',
    async () => {
      const producer = client.producer({ transactionalId: 'invoicer' });
      await producer.initTransactions();
      producer.beginTransaction();
      await producer.send({ topic: 'open', value: 'draft' });
      const listed = { transactionalId: 'invoicer', producerId: expect.stringMatching(/^\d+$/), state: 'Ongoing' };
      expect(await cli.json('transactions', 'list', '--open')).toEqual([[listed]]);
      expect(await cli.output('transactions', 'describe', 'invoicer')).toMatch(
        /^invoicer: Ongoing, started .*\nopen +0\n$/s,
      );
      expect(await findHanging('--topic', 'open', '--older-than', '0s')).toEqual([]);
      expect(await abortAt('open', 0, '--yes')).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('is not hanging'),
      });
      expect(await cli.output('transactions', 'abort', 'invoicer', '--yes')).toBe('aborted: invoicer\n');
      await expect(producer.commitTransaction()).rejects.toThrow();
      await until(
        'it has ended',
        async () => (await cli.output('transactions', 'list', '--open')) === 'no transactions\n',
      );
      expect(await cli.output('transactions', 'list')).toMatch(/^invoicer +\d+ +\w+$/m);
      expect((await cli.run(['transactions', 'abort', 'invoicer', '--yes'])).stderr).toContain(
        'no transaction that can be',
      );
      expect(await committedValues('open')).toEqual([]);
    },
    WAIT_MS,
  );

  it(
    'finds and aborts a hanging transaction, which unblocks its partition',
    async () => {
      const producer = client.producer();
      await producer.send({ topic: 'hanging', value: 'before' });
      const identity = (await client.admin().transactions.fenceProducers(['late'])).value('late');
      const options = { crc32c, ...identity, baseSequence: 0, isTransactional: true };
      const records = buildBatch([{ value: utf8('late'), timestampMs: Date.now() - 120_000 }], options);
      const topicData = [{ name: 'hanging', partitionData: [{ index: 0, records }] }];
      const request = { transactionalId: 'late', acks: -1, timeoutMs: 10_000, topicData };
      const { body } = await client.cluster.request({ kind: 'anyone' }, Produce, request, { versionMax: 9 });
      expect(body.responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
      await producer.send({ topic: 'hanging', value: 'after' });
      expect(await committedValues('hanging')).toEqual(['before']);

      expect(await findHanging('--topic', 'hanging')).toEqual([]);
      const found = { topic: 'hanging', partition: 0, startOffset: 1, transactionalId: 'late' };
      expect(await findHanging('--older-than', '1m')).toMatchObject([
        { ...found, producerId: String(identity.producerId) },
      ]);
      expect((await abortAt('hanging', 2, '--yes')).stderr).toContain(
        'no open transaction starts at offset 2 of hanging/0',
      );
      expect((await abortAt('hanging', 1)).stderr).toContain('pass --yes');
      expect(await abortAt('hanging', 1, '--yes')).toMatchObject({ code: 0, stderr: '' });
      expect(await findHanging('--topic', 'hanging', '--older-than', '0s')).toEqual([]);
      expect(await committedValues('hanging')).toEqual(['before', 'after']);
      expect(await cli.output('consume', 'hanging')).toContain('after');
    },
    WAIT_MS,
  );

  it.each([
    [['abort'], 2, 'pass either a transactional ID'],
    [['abort', 'invoicer', '--topic', 'open'], 2, 'pass either a transactional ID'],
    [['abort', '--start-offset', 'first'], 2, 'Expected an offset'],
    [['describe', 'unknown'], 1, '"trunkline transactions list" shows'],
  ])('rejects transactions %j', async (args, code, text) => {
    expect(await cli.run(['transactions', ...args])).toMatchObject({ code, stderr: expect.stringContaining(text) });
  });
}
