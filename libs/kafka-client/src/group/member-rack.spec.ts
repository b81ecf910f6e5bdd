import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ConsumerGroupHeartbeat, JoinGroup, decodeSubscription } from '@trunkline/kafka-protocol';
import { HostileHarness, NO_LEAKS } from '../../test/hostile-harness.js';
import { GroupMember } from './group-member.js';
import type { GroupOptions } from './group-options.js';

let harness: HostileHarness;

beforeEach(() => {
  harness = new HostileHarness();
});

afterEach(async () => {
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

/** Briefly runs a member whose coordinator never responds. */
async function join(options: Partial<GroupOptions>): Promise<void> {
  const listener = { onAssigned: () => {}, onRevoked: () => {}, onLost: () => {} };
  await harness.client.connect();
  const member = new GroupMember(harness.client.cluster, { groupId: 'g', topics: ['t'], ...options }, listener);
  await harness.run(500);
  await harness.outcome(member.close(1_000));
}

function firstOf(api: { readonly name: string }): unknown {
  return harness.heard.find((one) => one.api === api.name)?.body;
}

describe('the rack of a member', () => {
  it('is sent in its subscription (classic)', async () => {
    await join({ rack: 'east' });
    const { protocols } = firstOf(JoinGroup) as { protocols: { name: string; metadata: Uint8Array }[] };
    expect(protocols.map(({ name, metadata }) => [name, decodeSubscription(metadata).rackId])).toEqual([
      ['cooperative-sticky', 'east'],
    ]);
  });

  it('is sent with its first heartbeat (KIP-848)', async () => {
    await join({ rack: 'east', protocol: 'consumer' });
    expect(firstOf(ConsumerGroupHeartbeat)).toMatchObject({ rackId: 'east', memberEpoch: 0 });
  });

  it('is null if it has none', async () => {
    await join({ protocol: 'consumer' });
    expect(firstOf(ConsumerGroupHeartbeat)).toMatchObject({ rackId: null });
  });
});
