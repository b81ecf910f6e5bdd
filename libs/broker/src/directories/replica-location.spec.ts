import { describe, expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import type { ReplicaMark } from '@trunkline/broker-log';
import type { OnlineDirectory } from './log-directory.js';
import { resolveReplicaLocation } from './replica-location.js';

const directory = (name: string): OnlineDirectory =>
  ({ path: name, id: name as Uuid, failure: undefined }) as OnlineDirectory;

/** Describes the resolution of an input such as `a:whole b:future`. */
function settled(found: string, assigned: string, isOneOffline = false): string {
  const replicas = found.split(' ').map((each) => {
    const [name = '', mark] = each.split(':');
    return { at: directory(name), mark: mark as ReplicaMark };
  });
  const { complete, future, obsolete, orphaned, isUnavailable } = resolveReplicaLocation(
    replicas,
    assigned as Uuid,
    isOneOffline,
  );
  const names = (all: readonly OnlineDirectory[]): string => all.map(({ path }) => path).join(' ');
  const response = [
    complete.length > 0 && `use ${names(complete)}`,
    future && `copy to ${future.path}`,
    obsolete.length > 0 && `delete ${names(obsolete)}`,
    orphaned.length > 0 && `set aside ${names(orphaned)}`,
    isUnavailable && 'wait',
  ];
  return response.filter((each) => typeof each === 'string').join(', ');
}

describe('a replica with data in several directories', () => {
  it.each([
    // A crash after each step of a move.
    ['a:whole', 'a', 'use a'],
    ['a:whole b:future', 'a', 'use a, copy to b'],
    ['a:replaced b:future', 'a', 'use b, delete a'],
    ['a:replaced b:whole', 'b', 'use b, delete a'],
    ['b:whole', 'a', 'use b'],
    // A directory that was out of log.dirs for a while.
    ['a:whole b:whole', 'b', 'use b'],
    ['a:whole b:whole', 'c', 'use a b'],
    // The replica's disk is lost, and the copy was incomplete.
    ['b:future', 'a', 'set aside b'],
    // The copy was complete, because the controller knew of it.
    ['b:future', 'b', 'use b'],
    // The target's disk is lost.
    ['a:replaced', 'b', 'use a'],
  ])('%s, the controller says %s: %s', (found, assigned, what) => {
    expect(settled(found, assigned)).toBe(what);
  });

  it.each([
    ['b:future', 'a', 'wait'],
    ['a:replaced', 'b', 'wait'],
    ['a:whole', 'b', 'use a'],
  ])('%s while a directory is offline: %s %s', (found, assigned, what) => {
    expect(settled(found, assigned, true)).toBe(what);
  });
});
