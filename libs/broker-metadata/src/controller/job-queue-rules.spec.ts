import { describe, expect, it } from '@jest/globals';
import { ControllerFixture, newTopic, registration, staticConfig } from '../../test/fixture.js';
import { isJobQueue, JOB_STORE_CONFIG, JOB_STORE_FEATURE } from '../config/job-queues.js';
import { topicConfigOf } from '../config/topic-config.js';
import { CONFIG_RESOURCE_TYPES } from '../records.js';
import { SUPPORTED_FEATURES } from './features.js';

const EARLIER = SUPPORTED_FEATURES.filter(({ name }) => name !== JOB_STORE_FEATURE);

class Cluster extends ControllerFixture {
  broker(id: number, features = SUPPORTED_FEATURES): this {
    this.commit(this.controller.registerBroker({ ...registration(id, this.random), features }));
    return this;
  }

  /** Returns the error message, if any. */
  create(name: string, value = 'true'): string | undefined {
    const topic = newTopic(name, { configs: [{ name: JOB_STORE_CONFIG, value }] });
    return this.commit(this.controller.createTopics([topic]))[0]!.error?.message;
  }

  disable(): void {
    this.commit(this.controller.updateFeatures([{ feature: JOB_STORE_FEATURE, level: 0, kind: 'safe-downgrade' }]));
  }
}

describe('a queue of the job store', () => {
  it('keeps earlier releases out until it is deleted and the feature is disabled', () => {
    const cluster = new Cluster().broker(1).broker(1, EARLIER).broker(1);
    cluster.create('q');
    expect(() => cluster.broker(1, EARLIER)).toThrow('the cluster uses trunkline.job.store.version 1');
    expect(() => cluster.disable()).toThrow('topic q uses it');
    cluster.commit(cluster.controller.deleteTopics([{ name: 'q' }]));
    cluster.disable();
    expect(() => cluster.broker(1, EARLIER)).not.toThrow();
  });

  it('is never an internal topic', () => {
    expect(new Cluster().broker(1).create('__consumer_offsets')).toContain('cannot be a queue');
  });

  it('keeps its mark when its configs are replaced, and is never compacted', () => {
    const cluster = new Cluster().broker(1);
    cluster.create('q');
    const resource = { type: CONFIG_RESOURCE_TYPES.topic, name: 'q' };
    const changes = [{ name: 'cleanup.policy', operation: 'set' as const, value: 'compact' }];
    const [outcome] = cluster.commit(cluster.controller.alterConfigs([{ resource, mode: 'replace', changes }]));
    expect(outcome!.error).toBeUndefined();
    expect(isJobQueue(cluster.image.configs, 'q')).toBe(true);
    expect(topicConfigOf(cluster.image, staticConfig(), 'q')).toMatchObject({ compacts: false, deletes: true });
  });
});
