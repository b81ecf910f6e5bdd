import { expect, it } from '@jest/globals';
import { GroupScript } from '../../test/group-script.js';

/** A stable group whose member has a session of 10 s and a lease of 50 s. */
function setUp() {
  const script = new GroupScript().play('config delay=0\njoin m1\nsync m1 m1=0');
  const connection = { isOpen: true };
  const lease = { durationMs: 50_000, isConnected: () => connection.isOpen };
  script.feed({ kind: 'heartbeat', request: { groupId: 'g', ...script.client('m1'), lease }, reply: () => {} });
  const isMemberAfter = (ms: number) => {
    script.advance(ms);
    return script.shard.describe('g', script.now)!.members.some(({ clientId }) => clientId === 'm1');
  };
  return { script, connection, isMemberAfter };
}

it.each(['', 'join m2'])('a silent member that is connected stays until its lease ends: "%s"', (meanwhile) => {
  const { script, isMemberAfter } = setUp();
  script.play(meanwhile);
  expect([isMemberAfter(49_999), isMemberAfter(1)]).toEqual([true, false]);
});

it('a disconnected member expires with its session', () => {
  const { connection, isMemberAfter } = setUp();
  connection.isOpen = false;
  expect([isMemberAfter(9_999), isMemberAfter(1)]).toEqual([true, false]);
});

it('an overdue member that disconnects gets a quarter of a session to reconnect', () => {
  const { script, connection, isMemberAfter } = setUp();
  script.advance(20_000);
  connection.isOpen = false;
  expect([isMemberAfter(2_499), isMemberAfter(1)]).toEqual([true, false]);
});
