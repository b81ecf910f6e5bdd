import { describe, expect, it } from '@jest/globals';
import { ControllerFixture, newTopic, staticConfig } from '../../test/fixture.js';
import { CONFIG_RESOURCE_TYPES } from '../records.js';

const NAME = 'leader.replication.throttled.replicas';
/** A valid value of about 32 KB, so that about a thousand of them reach the limit. */
const LARGE = Array(1_480).fill('1000000000:1000000000').join();

const largeTopics = (count: number) =>
  Array.from({ length: count }, (_, index) => newTopic(`t${index}`, { configs: [{ name: NAME, value: LARGE }] }));

function createTopics(fixture: ControllerFixture, topics: ReturnType<typeof largeTopics>) {
  return fixture.commit(fixture.controller.createTopics(topics)).map(({ error }) => error?.code ?? 'NONE');
}

function alter(fixture: ControllerFixture, topic: string, value: string) {
  const resource = { type: CONFIG_RESOURCE_TYPES.topic, name: topic };
  const changes = [{ name: NAME, operation: 'set' as const, value }];
  return fixture.commit(fixture.controller.alterConfigs([{ resource, mode: 'incremental', changes }]))[0]?.error;
}

describe('the total size of dynamic configs', () => {
  it('is limited within one request and across requests, until space is freed', () => {
    const fixture = new ControllerFixture().withBrokers(1);
    const codes = createTopics(fixture, [...largeTopics(1_030), newTopic('plain')]);
    expect(codes.slice(1_026)).toEqual(['NONE', ...Array(3).fill('POLICY_VIOLATION'), 'NONE']);
    expect(alter(fixture, 'plain', LARGE)?.message).toMatch(/^POLICY_VIOLATION: .* 33554432 bytes; delete unused/);

    expect(alter(fixture, 't0', '*')).toBeUndefined();
    expect(alter(fixture, 'plain', LARGE)).toBeUndefined();
    expect(alter(fixture, 't0', LARGE)?.code).toBe('POLICY_VIOLATION');
    fixture.commit(fixture.controller.deleteTopics([{ name: 't1' }]));
    expect(alter(fixture, 't0', LARGE)).toBeUndefined();
  });

  it('grows with max.partitions, and stored configs above the limit still load and shrink', () => {
    const roomy = new ControllerFixture(1, staticConfig({ 'max.partitions': '40000' })).withBrokers(1);
    expect(new Set(createTopics(roomy, largeTopics(1_040)))).toEqual(new Set(['NONE']));

    const fixture = new ControllerFixture(2);
    fixture.commit({ records: roomy.records, response: undefined });
    expect(fixture.image.topics.size).toBe(1_040);
    expect(alter(fixture, 't0', '*')).toBeUndefined();
    expect(alter(fixture, 't0', '0:1')?.code).toBe('POLICY_VIOLATION');
    const offsets = newTopic('__consumer_offsets', { configs: [{ name: 'cleanup.policy', value: 'compact' }] });
    expect(createTopics(fixture, [offsets])).toEqual(['NONE']);
  });
});
