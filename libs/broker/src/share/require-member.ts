import { SHARE_MEMBER_ID_LENGTH_MAX } from '@trunkline/broker-coordinator';
import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { requireShareGroups } from './share-group-settings.js';

/** Throws ApiError UNSUPPORTED_VERSION if share groups are disabled, or INVALID_REQUEST. */
export function requireMember(
  { groupId, memberId }: { readonly groupId: string | null; readonly memberId: string | null },
  { metadata }: { readonly metadata: MetadataManager },
): { readonly groupId: string; readonly memberId: string } {
  requireShareGroups(metadata.image);
  if (!groupId) throw new ApiError('INVALID_REQUEST', 'The group id must not be empty');
  if (!memberId || memberId.length > SHARE_MEMBER_ID_LENGTH_MAX) {
    throw new ApiError('INVALID_REQUEST', `The member id must have 1 to ${SHARE_MEMBER_ID_LENGTH_MAX} characters`);
  }
  return { groupId, memberId };
}
