import { describe, expect, it } from '@jest/globals';
import { Reject, json, queue, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { KafkaClient } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import type { ClusterSummary, Listing, TopicSummary } from '../../../../libs/console/src/cluster/api-types.js';
import type { DeadLetterCount } from '../../../../libs/console/src/dead-letters/api-types.js';
import { OperationsFixture, WAIT_MS } from '../../../../libs/console/test/operations-fixture.js';

describe('the console on three brokers', () => {
  const engine = embedded({ nodes: 3, memory: true });
  const fixture = new OperationsFixture(() => engine);

  it('shows a stopped broker and its under-replicated partitions, and still counts jobs', async () => {
    const { app, api } = fixture;
    await app.enqueue(queue('mail', json<string>(), { partitions: 3 }), 'job');
    expect(await api.get('/cluster/topics?degraded=1')).toEqual({ items: [], total: 0 });
    await engine.cluster.stop(2);
    const isDown = async () => {
      const summary = await api.get<ClusterSummary>('/cluster');
      return summary.brokers.some(({ address }) => address === undefined) && summary.underReplicated > 0 && summary;
    };
    const { brokers } = await until('the broker is reported as down', isDown, WAIT_MS);
    expect(brokers.filter(({ address }) => address === undefined)).toMatchObject([{ nodeId: 2 }]);
    const { items } = await api.get<Listing<TopicSummary>>('/cluster/topics?degraded=1&q=mail');
    expect(items).toMatchObject([{ name: 'mail', replicationFactor: 3, underReplicated: 3, messages: 1 }]);
    expect(await fixture.stats('mail')).toMatchObject({ unfinished: 1 });
  });
});

describe('the console on one broker', () => {
  const fixture = new OperationsFixture(() => embedded({ memory: true }));

  it('does not count transaction markers as dead letters', async () => {
    const { app, api } = fixture;
    const Payments = topic('payments', json<number>(), { partitions: 1 });
    app.subscribe(Payments, () => Promise.reject(new Reject('no')), { transactional: true, from: 'earliest' });
    await app.publish(Payments, 1);
    const { selection } = await fixture.openLetters('payments.shop', 1);
    expect(selection.untilOffset).toBe(2);
    await api.post('/dead-letters/discard', { ...selection, confirm: true });
    expect(await api.get<DeadLetterCount[]>('/dead-letters')).toMatchObject([{ open: 0, total: 1 }]);
  });

  it('lists the first of 1,000 topics, and finds the others by name', async () => {
    const { app, api } = fixture;
    const topics = Array.from({ length: 1_000 }, (_, index) => ({ name: `many.${index}`, partitions: 1 }));
    (await app.native(KafkaClient).admin().topics.create(topics)).check();
    const list = (q: string) => api.get<Listing<TopicSummary>>(`/cluster/topics?q=${q}`);
    await until('all topics are listed', async () => (await list('many.')).total === 1_000, WAIT_MS);
    expect((await list('many.')).items).toHaveLength(250);
    expect(await list('many.999')).toMatchObject({ items: [{ name: 'many.999', messages: 0 }] });
  });
});
