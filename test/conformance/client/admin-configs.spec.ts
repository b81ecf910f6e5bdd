import { expect, it } from '@jest/globals';
import { itSinceKafka4 } from './brokers.js';
import type { ConfigResource } from '@trunkline/kafka-client';
import { describeAdmin, eventually } from './admin-fixture.js';
import { codeOf } from './client-fixture.js';

const topicOf = (name: string): ConfigResource => ({ type: 'topic', name });

describeAdmin('configs', (fixture, tested) => {
  const valueOf = async (resource: ConfigResource, name: string): Promise<string | undefined> =>
    (await fixture().admin.configs.describe([resource])).value(resource).get(name)?.value;

  it('describes the value, source and type of topic configs', async () => {
    const topic = topicOf(await fixture().topic({ configs: { 'retention.ms': '60000' } }));
    const configs = (await fixture().admin.configs.describe([topic])).value(topic);
    expect(configs.get('retention.ms')).toMatchObject({ value: '60000', source: 'dynamic_topic', type: 'long' });
    expect(configs.get('cleanup.policy')).toMatchObject({ value: 'delete', type: 'list', readOnly: false });
    expect(configs.size).toBeGreaterThanOrEqual(25);
  });

  it('describes only the named configs when names are given', async () => {
    const topic = topicOf(await fixture().topic());
    const configs = await fixture().admin.configs.describe([topic], { names: ['retention.ms', 'segment.bytes'] });
    expect([...configs.value(topic).keys()].toSorted()).toEqual(['retention.ms', 'segment.bytes']);
  });

  it('returns the synonyms on request', async () => {
    const topic = topicOf(await fixture().topic({ configs: { 'cleanup.policy': 'compact' } }));
    const { configs } = fixture().admin;
    const plain = (await configs.describe([topic])).value(topic).get('cleanup.policy')!;
    const detailed = (await configs.describe([topic], { includeSynonyms: true })).value(topic).get('cleanup.policy')!;
    expect(plain.synonyms).toEqual([]);
    expect(detailed.synonyms.at(-1)).toEqual({ name: 'log.cleanup.policy', value: 'delete', source: 'default' });
  });

  it('returns the documentation on request', async () => {
    const topic = topicOf(await fixture().topic());
    const { configs } = fixture().admin;
    const plain = (await configs.describe([topic])).value(topic).get('retention.ms')!;
    const detailed = (await configs.describe([topic], { includeDocumentation: true }))
      .value(topic)
      .get('retention.ms')!;
    expect(plain.documentation).toBeUndefined();
    expect(detailed.documentation).toEqual(expect.any(String));
  });

  itSinceKafka4(tested, 'describes the configs of a broker through that broker', async () => {
    const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
    const broker: ConfigResource = { type: 'broker', name: String(nodeId) };
    const configs = (await fixture().admin.configs.describe([broker])).value(broker);
    expect(configs.get('advertised.listeners')).toMatchObject({ source: 'static_broker', readOnly: true });
  });

  it('describes a broker and a topic in one call', async () => {
    const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
    const broker: ConfigResource = { type: 'broker', name: String(nodeId) };
    const topic = topicOf(await fixture().topic());
    const described = await fixture().admin.configs.describe([broker, topic]);
    expect(described.values().map((configs) => configs.size > 0)).toEqual([true, true]);
  });

  it('fails with UNREACHABLE for an unknown broker', async () => {
    const broker: ConfigResource = { type: 'broker', name: '4711' };
    const call = fixture().admin.configs.describe([broker], { timeoutMs: 400 });
    expect(await codeOf(call)).toBe('UNREACHABLE');
  });

  it('rejects a broker name that is not a node id', async () => {
    expect(await codeOf(fixture().admin.configs.describe([{ type: 'broker', name: 'first' }]))).toBe('MISUSE');
  });

  it('reports an error for an unknown topic and describes the others', async () => {
    const topic = topicOf(await fixture().topic());
    const unknown = topicOf('admin-no-such-topic');
    const described = await fixture().admin.configs.describe([topic, unknown]);
    expect(described.get(unknown)?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(described.get(topic)?.ok).toBe(true);
  });

  it('sets and removes individual configs', async () => {
    const topic = topicOf(await fixture().topic({ configs: { 'retention.ms': '60000', 'segment.ms': '70000' } }));
    (
      await fixture().admin.configs.alter([{ ...topic, set: { 'retention.ms': '80000' }, remove: ['segment.ms'] }])
    ).check();
    await eventually(() => valueOf(topic, 'retention.ms'), '80000');
    await eventually(() => valueOf(topic, 'segment.ms'), '604800000');
  });

  it('appends to and subtracts from list configs', async () => {
    const topic = topicOf(await fixture().topic());
    (await fixture().admin.configs.alter([{ ...topic, append: { 'cleanup.policy': 'compact' } }])).check();
    await eventually(() => valueOf(topic, 'cleanup.policy'), 'delete,compact');
    (await fixture().admin.configs.alter([{ ...topic, subtract: { 'cleanup.policy': 'delete' } }])).check();
    await eventually(() => valueOf(topic, 'cleanup.policy'), 'compact');
  });

  it('rejects all changes to a resource when one value is invalid', async () => {
    const topic = topicOf(await fixture().topic());
    const altered = await fixture().admin.configs.alter([
      { ...topic, set: { 'retention.ms': 'long', 'segment.ms': '70000' } },
    ]);
    expect(altered.get(topic)?.error?.code).toBe('INVALID_CONFIG');
    await eventually(() => valueOf(topic, 'segment.ms'), '604800000');
  });

  it('rejects the changes to one resource and applies those to another', async () => {
    const [topic, unknown] = [topicOf(await fixture().topic()), topicOf('admin-no-such-topic')];
    const set = { 'retention.ms': '80000' };
    const altered = await fixture().admin.configs.alter([
      { ...topic, set },
      { ...unknown, set },
    ]);
    expect(altered.get(topic)?.ok).toBe(true);
    expect(altered.get(unknown)?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('changes nothing with validateOnly', async () => {
    const topic = topicOf(await fixture().topic());
    const { configs } = fixture().admin;
    (await configs.alter([{ ...topic, set: { 'retention.ms': '80000' } }], { validateOnly: true })).check();
    await eventually(() => valueOf(topic, 'retention.ms'), '604800000');
  });

  it('replaces all configs of a resource', async () => {
    const topic = topicOf(await fixture().topic({ configs: { 'retention.ms': '60000' } }));
    (await fixture().admin.configs.replace([{ ...topic, configs: { 'segment.ms': '70000' } }])).check();
    await eventually(() => valueOf(topic, 'retention.ms'), '604800000');
    await eventually(() => valueOf(topic, 'segment.ms'), '70000');
  });

  itSinceKafka4(tested, 'lists topics as config resources', async () => {
    const topic = await fixture().topic();
    const resources = await fixture().admin.configs.listResources(['topic']);
    expect(resources).toContainEqual({ type: 'topic', name: topic });
    expect(new Set(resources.map(({ type }) => type))).toEqual(new Set(['topic']));
  });

  itSinceKafka4(tested, 'lists every resource type when none is requested', async () => {
    const kinds = new Set((await fixture().admin.configs.listResources()).map(({ type }) => type));
    expect([...kinds]).toEqual(expect.arrayContaining(['broker', 'topic']));
  });

  if (tested.has.consumerGroups) {
    it('sets the configs of a group that does not exist yet', async () => {
      const group: ConfigResource = { type: 'group', name: fixture().name('group') };
      (await fixture().admin.configs.alter([{ ...group, set: { 'consumer.session.timeout.ms': '50000' } }])).check();
      await eventually(() => valueOf(group, 'consumer.session.timeout.ms'), '50000');
      (await fixture().admin.configs.alter([{ ...group, remove: ['consumer.session.timeout.ms'] }])).check();
    });

    it('sets, lists and removes client metrics configs', async () => {
      const metrics: ConfigResource = { type: 'client_metrics', name: fixture().name('metrics') };
      (await fixture().admin.configs.alter([{ ...metrics, set: { 'interval.ms': '60000' } }])).check();
      await eventually(async () => {
        const listed = await fixture().admin.configs.listResources(['client_metrics']);
        return listed.some(({ name }) => name === metrics.name);
      }, true);
      (await fixture().admin.configs.alter([{ ...metrics, remove: ['interval.ms'] }])).check();
    });

    it('describes logger configs through their broker', async () => {
      const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
      const loggers: ConfigResource = { type: 'broker_logger', name: String(nodeId) };
      const outcome = (await fixture().admin.configs.describe([loggers])).get(loggers);
      // Apache Kafka returns an error when it runs without log4j, as it does from these jars. Either result comes from
      // the broker.
      expect(outcome?.ok === true || outcome?.error?.number !== undefined).toBe(true);
    });

    it('changes the configs of a running broker', async () => {
      const { nodeId } = (await fixture().admin.cluster.describe()).brokers[0]!;
      const broker: ConfigResource = { type: 'broker', name: String(nodeId) };
      (await fixture().admin.configs.alter([{ ...broker, set: { 'log.cleaner.backoff.ms': '14000' } }])).check();
      await eventually(() => valueOf(broker, 'log.cleaner.backoff.ms'), '14000');
      (await fixture().admin.configs.alter([{ ...broker, remove: ['log.cleaner.backoff.ms'] }])).check();
    });
  }
});
