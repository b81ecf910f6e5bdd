import { fromUtf8 } from '@trunkline/kernel';
import type { MessageHeaders } from '../port/messages.js';
import { HEADER } from './headers.js';
import { equalsAscii } from './message.js';

/** A group's name cannot contain it. */
export const GROUP_SEPARATOR = ',';

/** Whether an event's publisher has a handler for its kind in this group. */
export function isHandledBy(headers: MessageHeaders, group: string): boolean {
  const groups = headers.get(HEADER.handledBy);
  if (groups === undefined) return false;
  // Most headers name one group, and need not be decoded.
  if (!groups.includes(GROUP_SEPARATOR.charCodeAt(0))) return equalsAscii(groups, group);
  return fromUtf8(groups).split(GROUP_SEPARATOR).includes(group);
}
