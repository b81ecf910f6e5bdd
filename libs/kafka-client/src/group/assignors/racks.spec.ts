import { describe, expect, it } from '@jest/globals';
import { RACK_VECTORS, type RackVector } from '../../../test/rack-vectors.js';
import { type TopicPartition, nameOfPartition } from '../../topic-partition.js';
import type { GroupAssignment, GroupPeer, RacksOf } from './assignor.js';
import { racksMatter } from './racks.js';
import { rangeAssignor } from './range-assignor.js';
import { cooperativeStickyAssignor } from './sticky-assignor.js';

interface Group {
  readonly peers: readonly GroupPeer[];
  readonly partitionsOf: (topic: string) => number;
  readonly racksOf: RacksOf;
}

function groupOf({ topics, members }: Pick<RackVector, 'topics' | 'members'>): Group {
  const racks = topics.map((text) => text.split(' ').map((letters) => new Set(letters === '-' ? '' : letters)));
  return {
    peers: members.map((text) => {
      const [memberId = '', rack, instanceId, names = ''] = text
        .split(' ')
        .map((word) => (word === '-' ? undefined : word));
      return { memberId, rack, instanceId, topics: names.split(''), owned: [], generation: -1, userData: null };
    }),
    partitionsOf: (topic) => racks[Number(topic)]?.length ?? 0,
    racksOf: (topic, partition) => racks[Number(topic)]?.[partition] ?? new Set(),
  };
}

function remoteCount({ peers, racksOf }: Group, assignment: GroupAssignment): number {
  return peers.reduce((sum, { memberId, rack }) => {
    const isFar = ({ topic, partition }: TopicPartition): boolean =>
      rack !== undefined && !racksOf(topic, partition).has(rack);
    return sum + (assignment.get(memberId) ?? []).filter(isFar).length;
  }, 0);
}

function loadsOf(assignment: GroupAssignment): string {
  return [...assignment.values()]
    .map(({ length }) => length)
    .toSorted((left, right) => left - right)
    .join(' ');
}

function unevenness(loads: string): number {
  return loads.split(' ').reduce((sum, load) => sum + Number(load) ** 2, 0);
}

function format(assignment: GroupAssignment, memberId: string): string {
  return (assignment.get(memberId) ?? []).map(nameOfPartition).join(' ');
}

describe('rack-aware assignment compared with Java', () => {
  it.each(RACK_VECTORS.map((vector, index) => ({ ...vector, index })))(
    'range assigns group $index as Java does',
    (vector) => {
      const { peers, partitionsOf, racksOf } = groupOf(vector);
      const assignment = rangeAssignor.assign(peers, partitionsOf, racksOf);
      expect(peers.map(({ memberId }) => format(assignment, memberId))).toEqual(vector.range);
    },
  );

  it.each(RACK_VECTORS.map((vector, index) => ({ ...vector, index })))(
    'cooperative-sticky assigns group $index at least as evenly and locally as Java',
    (vector) => {
      const group = groupOf(vector);
      const assignment = cooperativeStickyAssignor.assign(group.peers, group.partitionsOf, group.racksOf);
      const loads = loadsOf(assignment);
      expect(unevenness(loads)).toBeLessThanOrEqual(unevenness(vector.loads));
      // Java is less even in some groups with differing subscriptions, and may then have better locality.
      if (loads === vector.loads) expect(remoteCount(group, assignment)).toBeLessThanOrEqual(vector.far);
    },
  );
});

describe('racks', () => {
  const members = ['m0 a - 0', 'm1 b - 0', 'm2 c - 0'];

  it('matter only if some member is local to some partitions and not to others', () => {
    const matter = (topics: readonly string[], who: readonly string[]): boolean => {
      const { peers, partitionsOf, racksOf } = groupOf({ topics, members: who });
      return racksMatter(peers, ['0'], partitionsOf, racksOf);
    };
    expect(matter(['a b c'], members)).toBe(true);
    expect(matter(['abc abc abc'], members)).toBe(false);
    expect(matter(['d e f'], members)).toBe(false);
    expect(matter(['- - -'], members)).toBe(false);
    expect(matter(['a b c'], ['m0 - - 0', 'm1 - - 0'])).toBe(false);
  });

  it('keep co-partitioned topics aligned with range', () => {
    const { peers, partitionsOf, racksOf } = groupOf({
      topics: ['c a b', 'c a b'],
      members: ['m0 a - 01', 'm1 b - 01', 'm2 c - 01'],
    });
    const assignment = rangeAssignor.assign(peers, partitionsOf, racksOf);
    expect(['m0', 'm1', 'm2'].map((id) => format(assignment, id))).toEqual(['0/1 1/1', '0/2 1/2', '0/0 1/0']);
  });

  it('rank above stickiness and below balance', () => {
    const group = groupOf({ topics: ['a a b b'], members: ['m0 b - 0', 'm1 a - 0', 'm2 a - 0'] });
    const first = cooperativeStickyAssignor.assign(group.peers, group.partitionsOf, group.racksOf);
    expect(loadsOf(first)).toBe('1 1 2');
    expect(format(first, 'm0')).toBe('0/2 0/3');
  });

  it('do not move partitions that are already local', () => {
    const group = groupOf({ topics: ['a a a b b b'], members: ['m0 a - 0', 'm1 b - 0'] });
    const own = (indexes: readonly number[]) => indexes.map((partition) => ({ topic: '0', partition }));
    const peers = group.peers.map((peer, index) => ({
      ...peer,
      owned: own(
        [
          [2, 0, 1],
          [5, 4, 3],
        ][index]!,
      ),
      generation: 3,
    }));
    const assignment = cooperativeStickyAssignor.assign(peers, group.partitionsOf, group.racksOf);
    expect(['m0', 'm1'].map((id) => format(assignment, id))).toEqual(['0/0 0/1 0/2', '0/3 0/4 0/5']);
  });

  it('move a remote partition to a local member once its owner has revoked it', () => {
    const group = groupOf({ topics: ['a b'], members: ['m0 a - 0', 'm1 b - 0'] });
    const owned = [[{ topic: '0', partition: 1 }], [{ topic: '0', partition: 0 }]];
    const peers = group.peers.map((peer, index) => ({ ...peer, owned: owned[index]!, generation: 3 }));
    const round = cooperativeStickyAssignor.assign(peers, group.partitionsOf, group.racksOf);
    expect(['m0', 'm1'].map((id) => format(round, id))).toEqual(['', '']);
    const next = cooperativeStickyAssignor.assign(group.peers, group.partitionsOf, group.racksOf);
    expect(['m0', 'm1'].map((id) => format(next, id))).toEqual(['0/0', '0/1']);
  });

  it('are satisfied through a cycle of three members', () => {
    const group = groupOf({ topics: ['b c a'], members });
    const owned = [0, 1, 2].map((partition) => [{ topic: '0', partition }]);
    const peers = group.peers.map((peer, index) => ({ ...peer, owned: owned[index]!, generation: 3 }));
    const round = cooperativeStickyAssignor.assign(peers, group.partitionsOf, group.racksOf);
    // Every member revokes the partition that now belongs to another.
    expect(loadsOf(round)).toBe('0 0 0');
  });
});
