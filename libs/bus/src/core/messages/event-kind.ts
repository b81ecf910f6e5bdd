import { JOB_LIMITS } from '@trunkline/job-store';
import { bytesEqual, fromUtf8 } from '@trunkline/kernel';
import type { MessageHeaders } from '../port/messages.js';
import { HEADER } from './headers.js';

/** The part of a topic that says where its events have their kind. */
export interface KindSource {
  readonly name: string;
  readonly kindHeader?: string | undefined;
}

/** Spring lists in this header the others that its mapper has written, possibly as JSON. */
const SPRING_HEADER_TYPES = 'spring_json_header_types';

const RECENT_KINDS_MAX = 1_024;
/** By a hash of their bytes. */
const recentKinds = new Map<number, { readonly bytes: Uint8Array; readonly kind: string }>();

/** The kind of an event. A header that is empty or too long for a kind counts as absent. */
export function eventKindIn(headers: MessageHeaders, topic?: KindSource): string | undefined {
  const named = topic?.kindHeader === undefined ? undefined : kindIn(headers, topic.kindHeader);
  // The CloudEvents type of an event that a bus has published without a kind is its topic.
  if (named === undefined || (topic?.kindHeader === HEADER.ceType && named === topic.name))
    return kindIn(headers, HEADER.eventKind);
  return headers.has(SPRING_HEADER_TYPES) ? withoutQuotes(named) : named;
}

function kindIn(headers: MessageHeaders, header: string): string | undefined {
  const value = headers.get(header);
  return value === undefined || value.length > JOB_LIMITS.kindBytesMax ? undefined : decodeKind(value) || undefined;
}

/** A few kinds recur in all events, and comparing their bytes costs less than decoding them. */
function decodeKind(bytes: Uint8Array): string {
  let slot = 0;
  for (let at = 0; at < bytes.length; at++) slot = (31 * slot + bytes[at]!) % RECENT_KINDS_MAX;
  const recent = recentKinds.get(slot);
  if (recent !== undefined && bytesEqual(recent.bytes, bytes)) return recent.kind;
  const kind = fromUtf8(bytes);
  recentKinds.set(slot, { bytes: new Uint8Array(bytes), kind });
  return kind;
}

function withoutQuotes(text: string): string | undefined {
  try {
    return text.startsWith('"') ? (JSON.parse(text) as string) || undefined : text;
  } catch {
    return text;
  }
}
