import { expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { emptyImage } from '../image/image-loader.js';
import { replicationFactorSetting } from './replication-factor.js';

const registered = (ids: readonly number[]) => new Map(ids.map((id) => [nodeId(id), {}]));

it.each([
  { name: 'a single node', voters: [], brokers: [1], controllers: [], factor: 1 },
  { name: 'a cluster that is still starting', voters: [1, 2, 3], brokers: [1], controllers: [1], factor: 3 },
  { name: 'dedicated controllers', voters: [1, 2, 3], brokers: [4, 5], controllers: [1, 2, 3], factor: 2 },
  { name: 'five brokers', voters: [1], brokers: [1, 2, 3, 4, 5], controllers: [1], factor: 3 },
  { name: 'a configured factor', voters: [1], brokers: [1], controllers: [1], set: '4', factor: 4 },
])('the replication factor of $name is $factor', ({ voters, brokers, controllers, set, factor }) => {
  const name = 'default.replication.factor';
  const statics = { nodeId: nodeId(1), values: new Map(set ? [[name, set]] : []), voterIds: voters.map(nodeId) };
  const { configs } = emptyImage('cluster');
  const cluster = { configs, brokers: registered(brokers), controllers: registered(controllers) };
  expect(replicationFactorSetting(cluster, statics, name)).toBe(factor);
});
