import { describe, expect, it } from '@jest/globals';
import { ControllerFixture, newTopic, registration } from '../../test/fixture.js';
import { imageDifference } from './image-difference.js';
import { emptyImage, stepImage } from './image-loader.js';
import { CONFIG_RESOURCE_TYPES } from '../records.js';
import { recordsOf } from '../storage/snapshot.js';

const { topic } = CONFIG_RESOURCE_TYPES;

/** A cluster with two topics, one of them with a config of its own. */
function fixture(): ControllerFixture {
  const created = new ControllerFixture();
  created.commit(created.controller.registerBroker(registration(1, created.random)));
  const kept = newTopic('kept', { configs: [{ name: 'retention.ms', value: '1' }] });
  created.commit(created.controller.createTopics([kept, newTopic('deleted')]));
  return created;
}

/** Rebuilds the image from a snapshot, so that it shares no objects with the original. */
function copied({ image }: ControllerFixture) {
  return stepImage(emptyImage(image.clusterId), [...recordsOf(image)], image.endOffset).image;
}

describe('imageDifference', () => {
  it('finds nothing between an image and its snapshot', () => {
    const cluster = fixture();
    const difference = imageDifference(cluster.image, copied(cluster));
    expect(Object.values(difference).flat()).toEqual([]);
  });

  it('reports what was created, deleted and changed', () => {
    const cluster = fixture();
    const old = copied(cluster);
    cluster.commit(cluster.controller.deleteTopics([{ name: 'deleted' }]));
    cluster.commit(cluster.controller.createTopics([newTopic('new')]));
    cluster.commit(cluster.controller.createPartitions([{ name: 'kept', partitionCount: 3, assignments: undefined }]));
    cluster.commit(
      cluster.controller.alterConfigs([{ resource: { type: topic, name: 'kept' }, mode: 'replace', changes: [] }]),
    );
    cluster.commit(cluster.controller.registerBroker(registration(2, cluster.random)));
    const difference = imageDifference(old, copied(cluster));
    expect(difference.createdTopics.map(({ name }) => name)).toEqual(['new']);
    expect(difference.deletedTopics.map(({ name }) => name)).toEqual(['deleted']);
    expect(difference.changedTopics.map(({ after, partitions }) => [after.name, partitions])).toEqual([
      ['kept', [1, 2]],
    ]);
    expect(difference.changedConfigs).toEqual([{ type: topic, name: 'kept' }]);
    expect(difference.changedBrokers).toEqual([2]);
  });

  it('treats a topic that was recreated under the same name as a different topic', () => {
    const cluster = fixture();
    const old = copied(cluster);
    cluster.commit(cluster.controller.deleteTopics([{ name: 'kept' }]));
    cluster.commit(cluster.controller.createTopics([newTopic('kept')]));
    const { createdTopics, deletedTopics } = imageDifference(old, copied(cluster));
    expect([...createdTopics, ...deletedTopics].map(({ name }) => name)).toEqual(['kept', 'kept']);
  });
});
