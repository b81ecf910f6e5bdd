import { JOB_LIMITS } from '@trunkline/jobs';
import { fromUtf8 } from '@trunkline/kernel';
import type { MessageHeaders } from '../port/messages.js';
import { HEADER } from './headers.js';

/** The part of a topic that says where its events have their kind. */
export interface KindSource {
  readonly name: string;
  readonly kindHeader?: string | undefined;
}

/** Spring lists in this header the others that its mapper has written, possibly as JSON. */
const SPRING_HEADER_TYPES = 'spring_json_header_types';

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
  return value === undefined || value.length > JOB_LIMITS.kindBytesMax ? undefined : fromUtf8(value) || undefined;
}

function withoutQuotes(text: string): string | undefined {
  try {
    return text.startsWith('"') ? (JSON.parse(text) as string) || undefined : text;
  } catch {
    return text;
  }
}
