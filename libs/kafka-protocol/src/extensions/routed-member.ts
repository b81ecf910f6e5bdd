import { bytesEqual, utf8 } from '@trunkline/kernel';
import { decodeSubscription } from '../consumer-protocol.js';

/** Ends the user data in the subscription of a responder that also attaches to its call's router. */
export const ROUTED_MEMBER_MARK: Uint8Array = utf8('trunkline-routed').slice();

/** Such a responder subscribes to one topic, so larger metadata is not decoded. */
const METADATA_BYTES_MAX = 64 * 1024;

/** Whether a classic group member's JoinGroup metadata has {@link ROUTED_MEMBER_MARK}. */
export function isRoutedMember(metadata: Uint8Array): boolean {
  if (metadata.length === 0 || metadata.length > METADATA_BYTES_MAX) return false;
  try {
    const { userData } = decodeSubscription(metadata);
    return userData !== null && bytesEqual(userData.subarray(-ROUTED_MEMBER_MARK.length), ROUTED_MEMBER_MARK);
  } catch {
    return false;
  }
}
