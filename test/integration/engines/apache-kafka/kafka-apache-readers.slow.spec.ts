import { describe, expect, it, jest } from '@jest/globals';
import { type Bus, type Queue, Reject, json, queue } from '@trunkline/bus';
import { TopicReaders } from '@trunkline/engine-kafka';
import { KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { nodeRandom } from '@trunkline/platform';
import { describeUnless, until } from '@trunkline/test-support';
import { ownKafkaSkipReason } from '../../../conformance/client/brokers.js';
import { WAIT_MS } from '../permissions/secured-cluster.js';
import {
  WEEK,
  cluster,
  createBus,
  createTopic,
  deletionClock,
  expireOffsets,
  hasRetention,
  retentionOf,
  sorted,
  startWorker,
  started,
  storedIn,
  trunkline,
  upTo,
  useApacheKafka,
  warnings,
} from './job-logs.js';

const enqueueAll = (bus: Bus, jobs: Queue<number>, values: number[]) =>
  Promise.all(values.map((value) => bus.enqueue(jobs, value, { key: String(value) })));

async function commit(group: string, topic: string, offset: number) {
  (await cluster.admin.groups.alterOffsets(group, [{ topic, partition: 0, offset }])).check();
}

describeUnless(ownKafkaSkipReason, 'Apache Kafka', () => {
  useApacheKafka();

  describe('with other readers of a queue', () => {
    it.each([
      ['key', 'partitions', 'classic'],
      ['none', 'leases', 'classic'],
      ['key', 'partitions', 'share'],
    ] as const)('keeps unread jobs (order %s, with %s, beside a %s group)', async (order, sharing, type) => {
      const Jobs = queue(`audited-${order}-${type}`, json<number>());
      const { clock, nextMinute } = deletionClock();
      const worker = await startWorker(Jobs, { clock }, order);
      await enqueueAll(worker.bus, Jobs, upTo(50));
      const auditor = `auditor-of-${Jobs.name}`;
      const readUntil = async (startOffset: number) => {
        if (type === 'classic') return await commit(auditor, Jobs.name, startOffset);
        (
          await cluster.admin.shareGroups.alterOffsets(auditor, [{ topic: Jobs.name, partition: 0, startOffset }])
        ).check();
      };
      await readUntil(10);
      await worker.ran(50);
      // Kafka stores the start offset of a share group one acknowledgement late.
      const { lag } = cluster.operator.capabilities;
      await until('no lag', async () => (await lag(Jobs.name, `${Jobs.name}.workers`)) === 0, WAIT_MS);
      await worker.bus.enqueue(Jobs, 50);
      const notice = () => worker.handler.health().notice;
      await until('the notice', () => (nextMinute(), notice()?.includes(auditor)));
      const { status } = worker.bus.health();
      expect({ stored: await storedIn(Jobs.name), status, sharing: worker.handler.health().sharing }).toEqual({
        stored: 41,
        status: 'up',
        sharing,
      });

      await readUntil(51);
      await until(
        'the deletion',
        async () => (nextMinute(), notice() === undefined && (await storedIn(Jobs.name)) <= 1),
      );
      expect(warnings).toEqual([]);
    });

    it('keeps the partitions in which another group has not committed yet', async () => {
      const Jobs = queue('spread', json<number>(), { partitions: 3 });
      const worker = await startWorker(Jobs);
      await commit('slow-auditor', Jobs.name, 0);
      await enqueueAll(worker.bus, Jobs, upTo(30));
      await worker.ran(30);
      await worker.bus.drain(WAIT_MS);
      expect(await storedIn(Jobs.name)).toBe(30);
    });

    it('keeps a partition for a group whose only offset is in one that the workers have not read', async () => {
      await createTopic('halves', {}, 2);
      await commit('half-auditor', 'halves', 0);
      const wanted = [{ topic: 'halves', partition: 1, before: 5 }];
      expect(await new TopicReaders(cluster.admin, nodeRandom).limit('halves.workers', wanted)).toEqual({
        ends: [{ topic: 'halves', partition: 1, before: 0 }],
        behind: ['half-auditor'],
      });
    });

    it("shares lookups between dozens of queues, and requests no other topic's offsets", async () => {
      const names = upTo(30).map((index) => `staggered-${index}`);
      await Promise.all([...names, 'clicks'].map((name) => createTopic(name)));
      await Promise.all([...names, 'clicks'].map((name) => commit(`reader-of-${name}`, name, 1)));
      const { admin } = cluster;
      const listOffsets = admin.groups.listOffsets.bind(admin.groups);
      const readers = new TopicReaders(admin, nodeRandom);
      const limit = (topic: string) => readers.limit(`${topic}.workers`, [{ topic, partition: 0, before: 5 }]);
      const received: string[] = [];
      let late: ReturnType<typeof limit>[] | undefined;
      const spy = jest.spyOn(admin.groups, 'listOffsets').mockImplementation(async (queries) => {
        late ??= names.slice(15).map(limit); // These deletions start while the first lookup is in flight.
        const groups = await listOffsets(queries);
        for (const [, { value = [] }] of groups) received.push(...[...value].map(([{ topic }]) => topic));
        return groups;
      });
      const results = [...(await Promise.all(names.slice(0, 15).map(limit))), ...(await Promise.all(late!))];
      expect(results.map(({ behind }) => behind)).toEqual(names.map((name) => [`reader-of-${name}`]));
      expect(new Set(received)).toEqual(new Set(names));
      expect(spy.mock.calls.length).toBeLessThanOrEqual(6);
    });

    it('runs no purged job after the offsets have expired, although another group keeps its record', async () => {
      const Jobs = queue('purged', json<number>());
      await (await startWorker(Jobs)).bus.drain(WAIT_MS);
      await commit('purge-auditor', Jobs.name, 0);
      const sender = await started();
      await enqueueAll(sender, Jobs, upTo(5));
      expect((await trunkline('queues purge purged')).stderr).toContain('skipped but not deleted');
      await expireOffsets('purged.workers');
      await sender.enqueue(Jobs, 5);
      const worker = await startWorker(Jobs);
      await until('the next job has run', () => worker.seen.includes(5), WAIT_MS);
      expect(worker.seen).toEqual([5]);
    });

    it('names no group whose unread records were deleted before it came', async () => {
      const Jobs = queue('emptied', json<number>());
      const first = await startWorker(Jobs);
      await enqueueAll(first.bus, Jobs, upTo(3));
      await first.ran(3);
      await first.bus.drain(WAIT_MS);
      await commit('late-auditor', Jobs.name, 0);
      const { clock, nextMinute } = deletionClock();
      const second = await startWorker(Jobs, { clock });
      await until('a deletion has started', nextMinute);
      await until('that deletion has ended', nextMinute);
      expect(second.handler.health().notice).toBeUndefined();
    });

    it('repeats no kept job after the offsets have expired, with priorities and delays', async () => {
      const Mail = queue('kept-mail', json<number>(), { priorities: true });
      const first = await startWorker(Mail, {}, 'none');
      const topics = ['', '.high', '.tl-delays', '.high.tl-delays'].map((suffix) => Mail.name + suffix);
      const options = [{}, { priority: 'high' }, { delayMs: 100 }, { priority: 'high', delayMs: 100 }] as const;
      await Promise.all(upTo(200).map((job) => first.bus.enqueue(Mail, job, options[job % 4])));
      for (const name of topics) await commit('mirror', name, 0);
      await first.ran(200);
      await first.bus.drain(WAIT_MS);
      expect(await Promise.all(topics.map(storedIn))).toEqual([100, 100, 50, 50]);

      await expireOffsets(`${Mail.name}.workers`, `${topics[2]}.keepers`, `${topics[3]}.keepers`);
      const second = await startWorker(Mail, {}, 'none');
      await Promise.all(upTo(4, 200).map((job) => second.bus.enqueue(Mail, job, options[job % 4])));
      await second.ran(4);
      await second.bus.drain(WAIT_MS);
      expect({ seen: sorted(second.seen), warnings }).toEqual({ seen: upTo(4, 200), warnings: [] });
    });

    it.each([
      ['least', 0, []],
      ['blind', 5, [expect.stringMatching(/Describe on all groups.*trunkline plan/)]],
    ])('deletes only with the right to see all groups, which the plan has (%s)', async (user, stored, logged) => {
      const Jobs = queue(`${user}.jobs`, json<number>());
      const seen: number[] = [];
      const deploy = () => {
        const bus = createBus({ user, createTopics: false });
        bus.work(Jobs, (job) => void seen.push(job));
        return bus;
      };
      const first = deploy();
      const { topics, acls, optional } = first.plan();
      await cluster.admin.topics.create(topics);
      const granted = [...acls, ...optional!.acls];
      await cluster.admin.topics.create(optional!.topics);
      await cluster.grant(
        user,
        granted.filter(({ resourceName }) => user !== 'blind' || resourceName !== '*'),
      );
      await first.start();
      await enqueueAll(await started(), Jobs, upTo(5));
      await until('the jobs have run', () => seen.length === 5, WAIT_MS);
      await first.drain(WAIT_MS);
      expect({ stored: await storedIn(Jobs.name), warnings }).toEqual({ stored, warnings: logged });

      await expireOffsets(`${Jobs.name}.workers`);
      await enqueueAll(await started(), Jobs, [5]);
      await deploy().start();
      await until('the next job has run', () => seen.includes(5), WAIT_MS);
      expect(sorted(seen)).toEqual(upTo(6));
    });

    it('reports a deletion that keeps failing, until it succeeds', async () => {
      const Jobs = queue('undeletable', json<number>());
      const { clock, nextMinute } = deletionClock();
      const worker = await startWorker(Jobs, { clock });
      const client = worker.bus.native(KafkaClient).cluster;
      const request = client.request.bind(client);
      let failures = 0;
      const spy = jest.spyOn(client, 'request').mockImplementation((target, api, ...rest) => {
        if (api.name !== 'DeleteRecords') return request(target, api, ...rest);
        failures += 1;
        return Promise.reject(new KafkaError('UNKNOWN_SERVER_ERROR', 'not supported'));
      });
      await until('the notice', () => (nextMinute(), worker.handler.health().notice)).finally(() => spy.mockRestore());
      expect({ failures, warnings }).toEqual({
        failures: 10,
        warnings: [expect.stringMatching(/undeletable grows.*UNKNOWN_SERVER_ERROR/)],
      });
      await until('no notice', () => (nextMinute(), worker.handler.health().notice === undefined));
    });
  });

  describe('with an existing topic that has records', () => {
    it.each([
      ['timed', {}, 'retention.ms=-1 on it', `${WEEK} -1`],
      ['sized', { 'retention.ms': '-1', 'retention.bytes': '9000000' }, 'retention.bytes=-1 on it', '-1 9000000'],
    ])('starts no worker until its retention is turned off (%s)', async (name, configs, remedy, retention) => {
      const Jobs = queue(name, json<number>());
      await createTopic(name, configs);
      await enqueueAll(await started(), Jobs, upTo(3));
      await expect(startWorker(Jobs)).rejects.toThrow(new RegExp(`set ${remedy}.*expireJobs`));
      expect({ retention: await retentionOf(name), stored: await storedIn(name) }).toEqual({ retention, stored: 3 });

      const set = { 'retention.ms': '-1', 'retention.bytes': '-1' };
      (await cluster.admin.configs.alter([{ type: 'topic', name, set }])).check();
      await hasRetention(name, '-1 -1');
      await (await startWorker(Jobs)).ran(3);
    });

    const FOREVER = { 'retention.ms': '-1', 'retention.bytes': '-1' };

    async function writeLedger(name: string, type: string | undefined, partition = 0) {
      const headers = type === undefined ? [] : [{ key: 'ce_type', value: Buffer.from(type) }];
      const records = upTo(50).map((entry) => ({ topic: name, partition, value: Buffer.from(String(entry)), headers }));
      await (await started()).native(KafkaClient).producer().sendAll(records);
    }

    it.each([
      ['ledger', FOREVER, undefined, 'none'],
      ['typed-ledger', { 'retention.ms': '-1' }, 'com.example.booked', 'key'],
      ['timed-ledger', {}, undefined, 'key'],
    ] as const)(
      "starts no worker on another team's %s until its group is reset",
      async (name, configs, type, order) => {
        const Jobs = queue(name, json<number>());
        await createTopic(name, configs, 2);
        await writeLedger(name, type, 1);
        await (await started()).enqueue(Jobs, 50, { key: 'b' });
        const refusals = await Promise.all([1, 2].map(() => startWorker(Jobs, {}, order).catch(String)));
        const remedy = `groups reset ${name}.workers --topic ${name} --to earliest`;
        expect(refusals).toEqual([1, 2].map(() => expect.stringMatching(`ENGINE_REFUSED.*${remedy}.*expireJobs`)));
        expect(await storedIn(name)).toBe(51);

        expect(await trunkline(remedy)).toMatchObject({ code: 0 });
        const worker = await startWorker(Jobs, {}, order);
        await worker.ran(51);
        expect(worker.handler.health().sharing).toBe('partitions');
        await worker.bus.drain(WAIT_MS);
        expect(await storedIn(name)).toBe(0);
      },
    );

    it("starts no worker if another team's topic is named like its high priority", async () => {
      await createTopic('scores.high', FOREVER);
      await writeLedger('scores.high', 'scores.high');
      const Scores = queue('scores', json<number>(), { priorities: true });
      await expect(startWorker(Scores)).rejects.toThrow('--topic scores.high');
    });

    it("keeps another team's records with expireJobs", async () => {
      await createTopic('borrowed-ledger', FOREVER);
      await writeLedger('borrowed-ledger', undefined);
      const worker = await startWorker(queue('borrowed-ledger', json<number>()), { expireJobs: true });
      await worker.ran(50);
      await worker.bus.drain(WAIT_MS);
      expect(await storedIn('borrowed-ledger')).toBe(50);
    });

    it('starts a first worker on the jobs of its senders, with priorities and delays', async () => {
      const Jobs = queue('early', json<number>(), { priorities: true, partitions: 3 });
      const sender = await started();
      const options = [{}, { priority: 'high' }, { delayMs: 100 }] as const;
      await Promise.all(upTo(30).map((job) => sender.enqueue(Jobs, job, options[job % 3])));
      await (await startWorker(Jobs, {}, 'none')).ran(30);
    });

    it.each(['key', 'none'] as const)(
      'restarts a worker with order %s that has had no job yet, on jobs without a type',
      async (order) => {
        const Jobs = queue(`idle-${order}`, json<number>());
        const first = await startWorker(Jobs, {}, order);
        await first.handler.ready();
        await first.bus.drain(WAIT_MS);
        await writeLedger(Jobs.name, undefined);
        await (await startWorker(Jobs, {}, order)).ran(50);
      },
    );

    it("starts no worker on another team's topic that has replaced the one of its share group", async () => {
      const Jobs = queue('replaced', json<number>());
      const first = await startWorker(Jobs, {}, 'none');
      await first.handler.ready();
      await first.bus.drain(WAIT_MS);
      (await cluster.admin.topics.delete([Jobs.name])).check();
      await until('the topic is created again', () => createTopic(Jobs.name, FOREVER).then(() => true), WAIT_MS);
      await writeLedger(Jobs.name, undefined);
      await expect(startWorker(Jobs, {}, 'none')).rejects.toThrow('lacks the header');
    });

    it('starts a worker whose offsets have expired on jobs without a type, because it has checkpoints', async () => {
      const Jobs = queue('untyped', json<number>());
      const first = await startWorker(Jobs);
      await writeLedger(Jobs.name, undefined);
      await first.ran(50);
      await first.bus.drain(WAIT_MS);
      await expireOffsets('untyped.workers');
      await writeLedger(Jobs.name, undefined);
      await (await startWorker(Jobs)).ran(50);
    });

    it('leaves its retention alone with expireJobs, and repeats no job after the offsets have expired', async () => {
      const Jobs = queue('borrowed', json<number>());
      await createTopic(Jobs.name);
      await enqueueAll(await started(), Jobs, upTo(3));
      const first = await startWorker(Jobs, { expireJobs: true });
      await first.ran(3);
      await first.bus.drain(WAIT_MS);
      await expireOffsets('borrowed.workers');
      const second = await startWorker(Jobs, { expireJobs: true }, 'none');
      await second.bus.enqueue(Jobs, 3);
      await second.ran(1);
      expect({ seen: second.seen, retention: await retentionOf(Jobs.name) }).toEqual({
        seen: [3],
        retention: `${WEEK} -1`,
      });
    });
  });

  it.each([
    ['owned', { order: 'key' }],
    ['leased', { order: 'none' }],
    ['transactional', { transactional: true }],
  ] as const)('keeps a job whose dead letter is too large, until that fits (%s)', async (name, options) => {
    const Files = queue(`files-${name}`, json<string>());
    const letters = `${Files.name}.workers.dead`;
    await createTopic(letters, { 'max.message.bytes': '20000', 'retention.ms': '-1' });
    const bus = createBus();
    const handler = bus.work(Files, () => Promise.reject(new Reject('unknown format')), options);
    await bus.start();
    const file = Buffer.from(crypto.getRandomValues(new Uint8Array(60_000))).toString('base64');
    await bus.enqueue(Files, file);
    const health = await until(
      'an outcome',
      () => {
        const { reason, deadLettered } = handler.health();
        return (reason !== undefined || deadLettered > 0) && { reason, deadLettered };
      },
      WAIT_MS,
    );
    expect(health).toEqual({ reason: expect.stringMatching(/cannot be written.*max.message.bytes/), deadLettered: 0 });

    (
      await cluster.admin.configs.alter([{ type: 'topic', name: letters, set: { 'max.message.bytes': '1000000' } }])
    ).check();
    const stored = () => Array.fromAsync(bus.deadLetters(`${Files.name}.workers`).list());
    await until('the dead letter', async () => (await stored()).length > 0, WAIT_MS);
    expect((await stored()).map(({ value }) => value?.length)).toEqual([file.length + 2]);
  });
});
