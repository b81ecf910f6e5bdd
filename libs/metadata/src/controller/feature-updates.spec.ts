import { describe, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { ControllerFixture, registration } from '../../test/fixture.js';
import type { FeatureUpdate } from './feature-updates.js';

const VERSION = 'metadata.version';

function fixture(): ControllerFixture {
  const created = new ControllerFixture();
  created.commit(created.controller.registerBroker(registration(1, created.random)));
  return created;
}

function update(over: Partial<FeatureUpdate>): FeatureUpdate {
  return { feature: VERSION, level: 30, kind: 'upgrade', ...over };
}

describe('updateFeatures', () => {
  it('writes nothing for the current level', () => {
    expect(fixture().controller.updateFeatures([update({})]).records).toEqual([]);
  });

  it.each([
    ['an unsupported level', { level: 31 }, /the controller supports only 7 to 30/],
    ['an unknown feature', { feature: 'x', level: 1 }, /the controller does not support it/],
    ['a level below 0', { level: -1 }, /may not be below 0/],
    ['a lower level as an upgrade', { level: 29 }, /needs a downgrade/],
    ['a lower metadata.version', { level: 29, kind: 'unsafe-downgrade' as const }, /it stays at 30/],
  ])('rejects %s', (_, over, message) => {
    expect(() => fixture().controller.updateFeatures([update(over)])).toThrow(message);
  });

  it('rejects a level that a voter does not support, or while a voter is not registered', () => {
    const created = fixture();
    const { controller, random } = created;
    const register = (id: number, maxSupportedVersion: number) =>
      controller.registerController({
        controllerId: nodeId(id),
        incarnationId: random.uuid(),
        endPoints: [],
        features: [
          { name: VERSION, minSupportedVersion: 7, maxSupportedVersion },
          { name: 'eligible.leader.replicas.version', minSupportedVersion: 1, maxSupportedVersion: 1 },
        ],
      });
    created.commit(register(1, 30));
    const voters = [nodeId(1), nodeId(2)];
    const change = () => controller.updateFeatures([update({})], { voters });
    expect(change).toThrow(/controller 2 is a voter and has not registered yet/);
    expect(() => register(2, 29)).toThrow(/Controller 2 cannot join: the cluster uses metadata.version 30, but this version supports 7 to 29/); // prettier-ignore
    created.commit(register(2, 30));
    expect(change().records).toEqual([]);
    const elr = update({ feature: 'eligible.leader.replicas.version', level: 2 });
    expect(() => controller.updateFeatures([elr], { voters })).toThrow(/cannot be at level 2/);
  });

  it('rejects all updates if one is invalid, and a duplicate feature', () => {
    const { controller } = fixture();
    expect(() => controller.updateFeatures([update({}), update({ feature: 'x', level: 1 })])).toThrow(/Feature x/);
    expect(() => controller.updateFeatures([update({}), update({})])).toThrow(/listed more than once/);
  });
});
