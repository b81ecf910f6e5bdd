import { describe, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { ControllerFixture, registration } from '../../test/fixture.js';
import { featureLevel, transactionsAvailable } from '../image/feature-levels.js';
import { recordsOf } from '../storage/snapshot.js';
import { INITIAL_FEATURES, SUPPORTED_FEATURES } from './features.js';

/** What a node of the first release registers. */
const OLD = SUPPORTED_FEATURES.filter(({ name }) => INITIAL_FEATURES.has(name));
const ALL = ['transaction.version', 'group.version', 'share.version'];
const VOTERS = [nodeId(8), nodeId(9)];

class Cluster extends ControllerFixture {
  broker(id: number, features = SUPPORTED_FEATURES): void {
    this.commit(this.controller.registerBroker({ ...registration(id, this.random), features }));
  }

  voter(id: number, features = SUPPORTED_FEATURES): void {
    const voter = { controllerId: nodeId(id), incarnationId: this.random.uuid(), endPoints: [], features };
    this.commit(this.controller.registerController(voter));
  }

  enable(): readonly string[] {
    return this.commit(this.controller.enableAutomaticFeatures(VOTERS));
  }

  downgrade(feature: string, level: number): void {
    this.commit(this.controller.updateFeatures([{ feature, level, kind: 'safe-downgrade' }]));
  }
}

describe('automatic features', () => {
  it('are enabled once, with the first broker of a new cluster', () => {
    const cluster = new Cluster();
    cluster.voter(8);
    expect(cluster.enable()).toEqual([]);
    cluster.broker(1);
    expect([cluster.enable(), cluster.enable()]).toEqual([ALL, []]);
    expect(featureLevel(cluster.image, 'transaction.version')).toBe(2);
    expect(() => cluster.broker(2, OLD)).toThrow(/the cluster uses transaction.version 2/);
  });

  it('wait for the last broker and the last voter of the previous release, which can still restart', () => {
    const cluster = new Cluster();
    cluster.voter(8, OLD);
    cluster.broker(1, OLD);
    cluster.broker(2);
    expect([cluster.enable(), transactionsAvailable(cluster.image)]).toEqual([[], false]);
    cluster.broker(1, OLD);
    cluster.broker(1);
    expect([cluster.enable(), transactionsAvailable(cluster.image)]).toEqual([[], true]);
    cluster.voter(8, OLD);
    cluster.voter(8);
    expect(cluster.enable()).toEqual(ALL);
  });

  it('stay disabled if an operator says so, before or after the upgrade, also in a snapshot', () => {
    const cluster = new Cluster();
    cluster.broker(1, OLD);
    cluster.downgrade('share.version', 0);
    cluster.broker(1);
    expect(cluster.enable()).toEqual(['transaction.version', 'group.version']);
    cluster.downgrade('transaction.version', 0);
    cluster.downgrade('group.version', 0);
    const restored = new Cluster(2);
    restored.commit({ records: [...recordsOf(cluster.image)], response: undefined });
    expect(restored.enable()).toEqual([]);
    expect(transactionsAvailable(restored.image)).toBe(true);
    expect(() => restored.broker(2, OLD)).not.toThrow();
  });
});

describe('an upgrade to a Kafka release', () => {
  const RELEASE = {
    'metadata.version': 30,
    'kraft.version': 1,
    'eligible.leader.replicas.version': 1,
    'transaction.version': 2,
    'group.version': 1,
    'share.version': 1,
    'streams.version': 1,
  };
  const upgrade = (cluster: Cluster, levels: Record<string, number>): void => {
    const updates = Object.entries(levels).map(([feature, level]) => ({ feature, level, kind: 'upgrade' as const }));
    cluster.commit(cluster.controller.updateFeatures(updates));
  };

  it('enables the features that the broker has, and skips the others', () => {
    const cluster = new Cluster();
    cluster.broker(1);
    cluster.downgrade('share.version', 0);
    upgrade(cluster, RELEASE);
    expect(featureLevel(cluster.image, 'share.version')).toBe(1);
    expect(featureLevel(cluster.image, 'streams.version')).toBe(0);
  });

  it('still rejects a missing feature that is requested by itself, and a node that is too old', () => {
    const cluster = new Cluster();
    cluster.broker(1, OLD);
    expect(() => upgrade(cluster, { 'streams.version': 1 })).toThrow('does not support it');
    expect(() => upgrade(cluster, RELEASE)).toThrow('broker 1 does not support it');
  });
});
