import { beforeEach, describe, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import type { DECOMMISSION_STEPS } from '@trunkline/kafka-protocol';
import { ControllerFixture, newTopic, registration } from '../../../test/fixture.js';
import { LIVENESS } from '../../../test/play-cluster.js';
import type { MetadataRecord } from '../../records.js';
import { recordsOf } from '../../storage/snapshot.js';
import { BrokerLiveness } from './broker-liveness.js';
import { withoutDecommissions } from './decommission-records.js';

const NODE = nodeId(3);
let cluster: ControllerFixture;
let original: Extract<MetadataRecord, { kind: 'register-broker' }>;

const step = (name: (typeof DECOMMISSION_STEPS)[number], voters = [1], id = 3) =>
  cluster.commit(cluster.controller.decommissions.step(nodeId(id), name, voters.map(nodeId))).stage;
const remove = () => [step('start'), step('commit'), step('finish')];
const unregister = () => cluster.commit(cluster.controller.decommissions.unregister(NODE));
const replay = (records: readonly MetadataRecord[]) => cluster.commit({ records, response: undefined });
const register = (more = {}) =>
  cluster.commit(cluster.controller.registerBroker({ ...registration(3, cluster.random), heartbeats: true, ...more }));
const comeBack = (more = {}) => register({ logDirs: original.logDirs, ...more });

function create(name: string, brokerIds: number[]) {
  const topic = newTopic(name, { assignments: [{ partitionIndex: 0, brokerIds }] });
  return cluster.commit(cluster.controller.createTopics([topic]))[0]!.error?.detail;
}

function cordon(value: string) {
  const changes = [{ name: 'cordoned.log.dirs', operation: 'set' as const, value }];
  cluster.commit(cluster.controller.alterConfigs([{ resource: { type: 4, name: '3' }, mode: 'incremental', changes }]));
}

function heartbeat() {
  const identity = { brokerId: NODE, brokerEpoch: cluster.image.brokers.get(NODE)!.epoch };
  const beat = { ...identity, currentMetadataOffset: 999, wantFence: false, wantShutDown: false, offlineLogDirs: [] };
  return cluster.commit(cluster.controller.brokerHeartbeat(beat, new BrokerLiveness(LIVENESS), 0));
}

function loadSnapshot(rewrite = (records: MetadataRecord[]) => records) {
  const records = rewrite([...recordsOf(cluster.image)]);
  cluster = new ControllerFixture(2);
  replay(records);
}

beforeEach(() => {
  cluster = new ControllerFixture().withBrokers(1, 2, 3);
  original = cluster.records.findLast((record) => record.kind === 'register-broker')!;
});

describe('a leaving node', () => {
  it('gets no replicas, and is not removed while it has one', () => {
    create('orders', [3, 1]);
    step('start');
    expect(create('late', [3])).toContain('cordoned');
    for (const attempt of [() => step('commit'), () => step('finish'), unregister]) {
      expect(attempt).toThrow('Node 3 still has replicas of orders');
    }
  });

  it.each([
    ['the cancel step', () => step('cancel')],
    ['a lifted cordon', () => cordon('')],
  ])('stays after %s', (_, cancel) => {
    step('start');
    cancel();
    for (const name of ['commit', 'finish'] as const) expect(() => step(name)).toThrow('was cancelled');
    expect(create('orders', [3])).toBeUndefined();
  });

  it('cannot be kept once its removal is committed, and loses its vote first', () => {
    step('start');
    step('commit');
    loadSnapshot();
    expect(step('start')).toBe('removing');
    expect(() => step('cancel')).toThrow('already being removed');
    expect(() => step('finish', [1, 3])).toThrow('still a voter');
    expect([step('finish'), step('finish')]).toEqual(['removed', 'removed']);
    expect(() => step('cancel')).toThrow('already decommissioned');
  });

  it('is neither an unknown node nor the last broker, but may be a voter without a broker', () => {
    expect(() => step('start', [1], 9)).toThrow('not part of the cluster');
    expect([step('start', [1, 9], 9), step('finish', [1], 9)]).toEqual(['leaving', 'removed']);
    for (const id of [1, 2]) step('start', [1], id);
    expect(() => step('start')).toThrow('add a broker first');
  });
});

describe('UnregisterBroker', () => {
  it('is rejected while no other replica is complete, whether the broker runs or not', () => {
    create('behind', [3, 2]);
    create('safe', [3, 1]);
    for (const id of [2, 3]) {
      cluster.commit(cluster.controller.fenceBrokers([nodeId(id)]));
      expect(unregister).toThrow('the only copy of records of behind;');
    }
  });

  it('keeps a broker out only if it was cordoned', () => {
    unregister();
    comeBack();
    cordon('*');
    unregister();
    expect(comeBack).toThrow('Node 3 was decommissioned');
  });
});

describe('a removed node', () => {
  beforeEach(() => void remove());

  it('stays out after a snapshot, and after a replacement has taken its id', () => {
    loadSnapshot();
    expect(comeBack).toThrow('was decommissioned');
    register();
    expect(heartbeat().isFenced).toBe(false);
    expect(create('orders', [3])).toBeUndefined();
    expect(comeBack).toThrow('was decommissioned');
  });

  it('is unregistered again if a controller of an earlier release has admitted it', () => {
    replay([original]);
    expect(create('orders', [3])).toContain('cordoned');
    heartbeat();
    expect([...cluster.image.brokers.keys()]).toEqual([1, 2]);
  });

  it('can restart if an operator has kept it under such a controller', () => {
    replay([original]);
    cordon('');
    create('orders', [3]);
    cordon('*');
    comeBack();
    expect({ isFenced: heartbeat().isFenced, stage: step('describe') }).toEqual({ isFenced: false, stage: 'leaving' });
  });

  it('can serve the metadata as a single node', () => {
    step('start', [1], 2);
    comeBack({ heartbeats: false });
    expect(create('orders', [3, 2])).toBeUndefined();
  });

  it('can join a rebuilt cluster', () => {
    loadSnapshot(withoutDecommissions);
    comeBack();
    heartbeat();
    expect(create('orders', [3])).toBeUndefined();
  });
});
