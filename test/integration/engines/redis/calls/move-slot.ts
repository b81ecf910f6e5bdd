import { expect } from '@jest/globals';
import type { RedisServer } from '@trunkline/test-support';

/** Moves the slot of a key from its owner to another of a cluster's three masters. */
export function moveSlot(key: string, owner: RedisServer, masters: readonly RedisServer[]): void {
  const [target, other] = masters.filter((server) => server !== owner) as [RedisServer, RedisServer];
  const [ownerId, targetId] = [owner, target].map((server) => server.cli('cluster', 'myid').trim());
  const slot = owner.cli('cluster', 'keyslot', key).trim();
  target.cli('cluster', 'setslot', slot, 'importing', ownerId!);
  owner.cli('cluster', 'setslot', slot, 'migrating', targetId!);
  const keys = owner.cli('cluster', 'getkeysinslot', slot, '100').trim().split('\n');
  expect(owner.cli('migrate', '127.0.0.1', String(target.port), '', '0', '5000', 'keys', ...keys)).toBe('OK\n');
  for (const server of [target, owner, other]) server.cli('cluster', 'setslot', slot, 'node', targetId!);
}
