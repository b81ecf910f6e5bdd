import { describe, expect, it } from '@jest/globals';
import { nodeId, silentLogger } from '@trunkline/kernel';
import { ControllerFixture } from '../../test/controller-fixture.js';
import { settled } from '../../test/server-fixture.js';
import { PeriodicElections } from './periodic-elections.js';

/** Shorter than a session, because these tests send no heartbeats. */
const BALANCE_MS = 1_000;
const [TWO, THREE] = [nodeId(2), nodeId(3)];

/** A topic whose preferred leader, 2, is back in sync, while 3 leads. */
async function withNonPreferredLeader(): Promise<ControllerFixture> {
  const fixture = await ControllerFixture.open(2, 3);
  const { metadata } = fixture;
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }];
  const topic = { name: 't', partitionCount: -1, replicationFactor: -1, assignments, configs: [] };
  await metadata.submit((controller) => controller.createTopics([topic]));
  await metadata.submit((controller) => controller.fenceBrokers([TWO]));
  await fixture.heartbeat(2);
  const { id: topicId, partitions } = metadata.image.topics.byName('t')!;
  const { leaderEpoch, partitionEpoch } = partitions[0]!;
  const newIsr = [TWO, THREE].map((brokerId) => ({ brokerId, brokerEpoch: fixture.epochs.get(brokerId)! }));
  const proposal = { partitionIndex: 0, leaderEpoch, newIsr, leaderRecoveryState: 0 as const, partitionEpoch };
  const brokerEpoch = fixture.epochs.get(3)!;
  await metadata.submit((controller) =>
    controller.alterPartitions({ brokerId: THREE, brokerEpoch, topics: [{ topicId, partitions: [proposal] }] }),
  );
  expect(leaderIn(fixture)).toBe(3);
  return fixture;
}

function leaderIn({ metadata }: ControllerFixture): number {
  return metadata.image.topics.byName('t')!.partitions[0]!.leader;
}

async function advance(fixture: ControllerFixture, ms: number): Promise<void> {
  fixture.clock.advance(ms);
  for (let attempt = 0; attempt < 5; attempt += 1) await settled();
}

describe('PeriodicElections', () => {
  it('periodically elects preferred leaders', async () => {
    const fixture = await withNonPreferredLeader();
    const { metadata, clock } = fixture;
    const rounds = new PeriodicElections({
      metadata,
      clock,
      logger: silentLogger,
      balanceMs: BALANCE_MS,
      uncleanMs: 1e9,
    });
    await advance(fixture, BALANCE_MS - 1);
    expect(leaderIn(fixture)).toBe(3);
    await advance(fixture, 1);
    expect(leaderIn(fixture)).toBe(2);
    rounds.close();
  });

  it('changes no leader when it is disabled or closed', async () => {
    const fixture = await withNonPreferredLeader();
    const { metadata, clock } = fixture;
    const common = { metadata, clock, logger: silentLogger, uncleanMs: 1e9 };
    new PeriodicElections({ ...common, balanceMs: BALANCE_MS }).close();
    const off = new PeriodicElections({ ...common, balanceMs: Infinity });
    await advance(fixture, 2 * BALANCE_MS);
    expect(leaderIn(fixture)).toBe(3);
    off.close();
  });
});
