import { expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { ACL_PATTERN_TYPES, ACL_RESOURCE_TYPES, type AclRecord } from './acl.js';
import { AclsImage } from './acls-image.js';

const { Topic } = ACL_RESOURCE_TYPES;
const aclOf = (at: number): AclRecord => ({
  kind: 'acl',
  id: `id-${at}` as Uuid,
  resourceType: Topic,
  resourceName: '*',
  patternType: ACL_PATTERN_TYPES.literal,
  principal: `User:u${at}`,
  host: '*',
  operation: 3,
  permissionType: 3,
});
const removal = ({ id }: AclRecord) => ({ kind: 'remove-acl', id }) as const;
const all = Array.from({ length: 100 }, (_, at) => aclOf(at));

it("finds a principal's ACLs on a shared pattern without visiting the others again", () => {
  let visits = 0;
  const counted = all.map((acl) => new Proxy(acl, { get: (target, name) => (visits++, Reflect.get(target, name)) }));
  const image = AclsImage.EMPTY.apply(counted);
  expect(image.applyingTo(Topic, 'a', ['User:u7'])).toEqual([all[7]]);
  visits = 0;
  const { length } = image.applyingTo(Topic, 'b', ['User:u8', 'User:nobody']);
  expect({ length, visits }).toEqual({ length: 1, visits: 0 });
});

it('adds and removes ACLs of one pattern, and leaves earlier images unchanged', () => {
  const before = AclsImage.EMPTY.apply(all);
  const after = before.apply([aclOf(100), aclOf(101), removal(aclOf(100)), removal(aclOf(3))]);
  const principals = ['User:u3', 'User:u100', 'User:u101'];
  expect(before.applyingTo(Topic, 'a', principals)).toEqual([aclOf(3)]);
  expect(after.applyingTo(Topic, 'a', principals)).toEqual([aclOf(101)]);
  expect(before.apply(all.map(removal)).covers(Topic, 'a')).toBe(false);
});
