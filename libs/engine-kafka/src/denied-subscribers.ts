import { type AclBinding, type AclOperation, type Admin, KafkaError } from '@trunkline/kafka-client';

const OPTIONS = { timeoutMs: 5_000 };

/**
 * See `EngineAdmin.deniedSubscribers`. A principal is recognized as a subscriber by its right to write the group's dead
 * letters. A prefixed ACL may give that right to a publisher too, so such an ACL counts only together with the right to
 * join the group.
 */
export async function deniedSubscribers(
  admin: Admin,
  { group, deadLetters, channel }: Readonly<Record<'group' | 'deadLetters' | 'channel', string>>,
): Promise<readonly string[]> {
  const onLetters = await aclsOf(admin, 'topic', deadLetters);
  if (onLetters === undefined) return [];
  const [onGroup, onChannel] = await Promise.all([aclsOf(admin, 'group', group), aclsOf(admin, 'topic', channel)]);
  if (onGroup === undefined || onChannel === undefined) return [];
  const subscribers = onLetters
    .filter(({ principal }) => isAllowed(onLetters, principal, 'write'))
    .filter(({ principal, resourceName }) => resourceName === deadLetters || isAllowed(onGroup, principal, 'read'))
    .map(({ principal }) => principal);
  return [...new Set(subscribers)]
    .filter((principal) => !isAllowed(onChannel, principal, 'read') || !isAllowed(onChannel, principal, 'write'))
    .toSorted();
}

/** The ACLs that match a resource. Undefined if the brokers have no ACLs, or do not show them to this client. */
async function aclsOf(
  admin: Admin,
  resourceType: 'topic' | 'group',
  resourceName: string,
): Promise<readonly AclBinding[] | undefined> {
  try {
    return await admin.acls.describe({ resourceType, resourceName, patternType: 'match' }, OPTIONS);
  } catch (reason) {
    if (reason instanceof KafkaError) return undefined;
    throw reason;
  }
}

/** Whether the ACLs allow a principal this operation from at least one host. */
function isAllowed(acls: readonly AclBinding[], principal: string, operation: AclOperation): boolean {
  const own = acls.filter(
    (acl) => [principal, 'User:*'].includes(acl.principal) && [operation, 'all'].includes(acl.operation),
  );
  const isDenied = own.some(({ permission, host }) => permission === 'deny' && host === '*');
  return !isDenied && own.some(({ permission }) => permission === 'allow');
}
