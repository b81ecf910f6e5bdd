import { nodeId } from '@trunkline/kernel';
import { describe, expect, it } from '@jest/globals';
import { ControllerFixture, newTopic, staticConfig } from '../../test/fixture.js';

describe('a boolean config with surrounding whitespace, which validation accepts', () => {
  it('disables topic deletion', () => {
    const fixture = new ControllerFixture(1, staticConfig({ 'delete.topic.enable': 'false ' })).withBrokers(1);
    fixture.commit(fixture.controller.createTopics([newTopic('t')]));
    expect(fixture.controller.deleteTopics([{ name: 't' }]).response[0]?.error?.code).toBe('TOPIC_DELETION_DISABLED');
  });

  it('enables unclean elections', () => {
    const fixture = new ControllerFixture().withBrokers(1, 2);
    const { controller } = fixture;
    const configs = [{ name: 'unclean.leader.election.enable', value: ' True' }];
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
    const [created] = fixture.commit(controller.createTopics([newTopic('t', { assignments, configs })]));
    const shrink = { kind: 'partition-change', topicId: created!.topicId!, partitionId: 0, isr: [nodeId(1)] } as const;
    fixture.commit({ records: [shrink], response: undefined });
    fixture.commit(controller.fenceBrokers([nodeId(1)]));
    expect(fixture.image.topics.byName('t')?.partitions[0]?.leader).toBe(2);
  });
});
