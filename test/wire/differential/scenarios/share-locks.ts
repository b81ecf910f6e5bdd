import { DescribeShareGroupOffsets } from '@trunkline/kafka-protocol';
import type { Conversation } from '../conversation.js';
import { type Scenario, scenarios } from '../scenario.js';
import { ACCEPT, RELEASE, RENEW, shareSetup } from '../share-member.js';

const EMPTY = { maxWaitMs: 100 };
/** Both brokers must allow this duration. A fetch waits for the expiry, so no scenario sleeps. */
const SHORT_LOCKS = { 'share.record.lock.duration.ms': '1000' };

/** Two members, of which the first has acquired one batch. */
async function twoMembers(conversation: Conversation, base: string, size: number, configs = {}) {
  const setup = await shareSetup(conversation, base, [size], configs);
  const one = await (await setup.member('one')).join();
  const two = await setup.member('two');
  await one.fetch('first fetch');
  return { ...setup, one, two };
}

export const SHARE_LOCKS: readonly Scenario[] = scenarios('share groups', {
  'an expired lock passes its record on and fences its holder': async (conversation) => {
    const { one, two } = await twoMembers(conversation, 'expiry', 3, SHORT_LOCKS);
    await two.fetch('after the expiry');
    for (const type of [ACCEPT, RELEASE]) await one.acknowledge('too late', [[0, 0, type]]);
    await one.acknowledge('a late renewal', [[2, 2, RENEW]], { isRenewAck: true });
    await two.acknowledge('the new holder', [[0, 2, ACCEPT]]);
  },

  'expired locks count towards the delivery limit': async (conversation) => {
    const configs = { ...SHORT_LOCKS, 'share.delivery.count.limit': '2' };
    const { client, groupId, one, two } = await twoMembers(conversation, 'exhausted', 1, configs);
    await two.fetch('the last delivery');
    await one.fetch('no further delivery', { maxWaitMs: 1_500 });
    // The lag is 0 on both. Apache Kafka stores the new start offset only with a later write.
    const request = { groups: [{ groupId, topics: null }] };
    await conversation.send(client, 'archived', DescribeShareGroupOffsets, 1, request, { differs: ['startOffset'] });
  },

  'leaving the group does not release records': async (conversation) => {
    const { one, two } = await twoMembers(conversation, 'left', 2);
    await one.heartbeat('leave', { memberEpoch: -1 });
    await two.fetch('still locked', EMPTY);
    await one.acknowledge('without membership', [[0, 1, ACCEPT, RELEASE]]);
    await two.fetch('the released record');
  },
});
