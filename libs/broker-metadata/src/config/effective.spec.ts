import { describe, expect, it } from '@jest/globals';
import { ControllerFixture, newTopic, staticConfig } from '../../test/fixture.js';
import type { ConfigChange } from '../controller/config-decisions.js';
import { CONFIG_RESOURCE_TYPES, type ConfigResourceType } from '../records.js';
import { brokerDefaultEntries, brokerEntries, groupEntries, topicEntries, type ConfigEntry } from './describe.js';
import { topicConfigOf } from './topic-config.js';

class ConfigFixture {
  readonly statics;
  readonly fixture: ControllerFixture;

  constructor(settings: Readonly<Record<string, string>> = {}) {
    this.statics = staticConfig(settings);
    this.fixture = new ControllerFixture(1, this.statics).withBrokers(1);
    this.fixture.commit(this.fixture.controller.createTopics([newTopic('t')]));
  }

  set(type: ConfigResourceType, name: string, config: string, value: string): this {
    const changes: readonly ConfigChange[] = [{ name: config, operation: 'set', value }];
    const [outcome] = this.fixture.commit(
      this.fixture.controller.alterConfigs([{ resource: { type, name }, mode: 'incremental', changes }]),
    );
    if (outcome?.error !== undefined) throw outcome.error;
    return this;
  }

  topic(config: string): string {
    const { configs } = this.fixture.image;
    return format(topicEntries(configs.of(CONFIG_RESOURCE_TYPES.topic, 't'), configs, this.statics), config);
  }

  broker(config: string): string {
    return format(brokerEntries(this.fixture.image.configs, this.statics), config);
  }
}

/** `value from source (synonyms)`. */
function format(entries: readonly ConfigEntry[], name: string): string {
  const entry = entries.find((item) => item.name === name);
  const synonyms = entry?.synonyms.map((synonym) => `${synonym.name}=${synonym.value}:${synonym.source}`) ?? [];
  return `${entry?.value} from ${entry?.source} (${synonyms.join(' ')})`;
}

const { topic, broker, group } = CONFIG_RESOURCE_TYPES;

describe('an effective config', () => {
  it('comes from the topic, this broker, the cluster default or the static config, in that order', () => {
    const fixture = new ConfigFixture({ 'log.segment.bytes': '2000000' });
    expect(fixture.topic('segment.bytes')).toBe(
      '2000000 from 4 (log.segment.bytes=2000000:4 log.segment.bytes=1073741824:5)',
    );
    fixture.set(broker, '', 'log.segment.bytes', '3000000');
    expect(fixture.topic('segment.bytes')).toContain('3000000 from 3');
    fixture.set(broker, '1', 'log.segment.bytes', '4000000');
    expect(fixture.topic('segment.bytes')).toContain('4000000 from 2');
    fixture.set(topic, 't', 'segment.bytes', '5000000');
    expect(fixture.topic('segment.bytes')).toBe(
      '5000000 from 1 (segment.bytes=5000000:1 log.segment.bytes=4000000:2 log.segment.bytes=3000000:3 ' +
        'log.segment.bytes=2000000:4 log.segment.bytes=1073741824:5)',
    );
    expect(topicConfigOf(fixture.fixture.image, fixture.statics, 't').segmentBytesMax).toBe(5_000_000);
    expect(topicConfigOf(fixture.fixture.image, fixture.statics, 'other').segmentBytesMax).toBe(4_000_000);
  });

  it('is converted from a coarser unit, and then lists no synonyms, as in Kafka', () => {
    const fixture = new ConfigFixture({ 'log.retention.hours': '24' });
    expect(fixture.topic('retention.ms')).toBe('86400000 from 5 ()');
    expect(fixture.broker('log.retention.ms')).toBe('null from 5 ()');
    expect(fixture.broker('log.retention.hours')).toBe(
      '24 from 4 (log.retention.hours=24:4 log.retention.hours=168:5)',
    );
    fixture.set(broker, '1', 'log.retention.ms', '7200000');
    expect(fixture.topic('retention.ms')).toBe(
      '7200000 from 2 (log.retention.ms=7200000:2 log.retention.hours=24:4 log.retention.hours=168:5)',
    );
  });

  it('keeps -1 (unlimited) when it is converted from a coarser unit', () => {
    const { fixture, statics } = new ConfigFixture({ 'log.retention.minutes': '-1' });
    expect(topicConfigOf(fixture.image, statics, 't').retentionMs).toBe(-1);
  });

  it('is described for the empty broker name only if it was set cluster-wide', () => {
    const { fixture } = new ConfigFixture().set(broker, '', 'log.retention.ms', '5').set(broker, '1', 'flush', 'os');
    const entries = brokerDefaultEntries(fixture.image.configs);
    expect(entries.map(({ name, value, source }) => [name, value, source])).toEqual([['log.retention.ms', '5', 3]]);
  });

  it('is read-only where only a restart can change it', () => {
    const { fixture, statics } = new ConfigFixture();
    const entries = brokerEntries(fixture.image.configs, statics);
    const readOnly = new Set(entries.filter((entry) => entry.readOnly).map(({ name }) => name));
    expect(['advertised.listeners', 'num.partitions', 'log.dirs'].every((name) => readOnly.has(name))).toBe(true);
    expect(['log.retention.ms', 'message.max.bytes', 'flush'].some((name) => readOnly.has(name))).toBe(false);
  });

  it('of a group can be set before the group exists', () => {
    const fixture = new ConfigFixture().set(group, 'g', 'consumer.session.timeout.ms', '50000');
    const { configs } = fixture.fixture.image;
    expect(format(groupEntries('g', configs, fixture.statics), 'consumer.session.timeout.ms')).toBe(
      '50000 from 8 (consumer.session.timeout.ms=50000:8 group.consumer.session.timeout.ms=45000:5)',
    );
    expect(format(groupEntries('h', configs, fixture.statics), 'share.auto.offset.reset')).toBe(
      'latest from 5 (share.auto.offset.reset=latest:5)',
    );
  });

  it('is parsed into typed values', () => {
    const fixture = new ConfigFixture({ 'flush.interval.ms': '250' })
      .set(topic, 't', 'cleanup.policy', 'compact,delete')
      .set(topic, 't', 'trunkline.flush', 'interval')
      .set(topic, 't', 'message.timestamp.type', 'LogAppendTime')
      .set(topic, 't', 'compression.type', 'zstd')
      .set(topic, 't', 'retention.ms', ' +5 ');
    expect(topicConfigOf(fixture.fixture.image, fixture.statics, 't')).toMatchObject({
      deletes: true,
      compacts: true,
      flush: 'interval',
      flushIntervalMs: 250,
      timestampType: 'LogAppendTime',
      compressionType: 'zstd',
      retentionMs: 5,
      timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
      minInSyncReplicas: 1,
    });
    expect(
      topicConfigOf(fixture.set(topic, 't', 'flush.ms', '9').fixture.image, fixture.statics, 't').flushIntervalMs,
    ).toBe(9);
  });
});
