import { HEADER } from '@trunkline/bus';
import { baseOf, channelFor, fromUtf8, hasRole } from '@trunkline/kernel';
import { anyHeaderIs, anyOf } from '../messages/matcher.js';
import { asBuffer } from '../payloads/bytes-view.js';
import type { StoredMessage } from '../payloads/decoder.js';
import { shortHeader } from '../payloads/message-identity.js';
import type { ScanQuery } from '../scan/partition-scan.js';
import type { Matcher } from '../scan/window-reader.js';
import { type FlowRecord, rangeOfId } from './flow-record.js';
import { type LinkedStep, journalSteps } from './journal-steps.js';

/** Matches the message with this id, and its copies and replies. */
export function idMatcher(id: string): Matcher {
  const byHeader = anyHeaderIs([HEADER.ceId, HEADER.correlationId], [id]);
  const position = rangeOfId(id);
  if (position === undefined) return byHeader;
  const { channel, partition, start } = position;
  return anyOf(byHeader, {
    mayMatch: (name, records) => name === channel || records.includes(channel),
    matches: (message) =>
      message.channel === channel
        ? message.partition === partition && message.offset === start
        : shortHeader(message.headers, HEADER.originOffset) === String(start) &&
          shortHeader(message.headers, HEADER.originPartition) === String(partition) &&
          shortHeader(message.headers, HEADER.originChannel) === channel,
  });
}

/** Matches every message of a flow. */
export function flowMatcher(rootId: string): Matcher {
  return anyOf(anyHeaderIs([HEADER.rootId], [rootId]), idMatcher(rootId));
}

/** Finds the attempts of a flow in the journal. */
export function attemptsQuery(rootId: string): ScanQuery<readonly LinkedStep[]> {
  const wanted = Buffer.from(JSON.stringify(rootId));
  return {
    order: 'oldest',
    matcher: {
      mayMatch: (_, records) => records.includes(wanted),
      matches: ({ value }) => value !== null && asBuffer(value).includes(wanted),
    },
    keep: ({ value }) => journalSteps(value, rootId),
  };
}

/** The channel that marks a dead letter as redriven or discarded. */
export function markerChannelOf({ message }: FlowRecord): string {
  return hasRole(message.channel, 'dead') ? channelFor(baseOf(message.channel, 'dead'), 'redriven') : message.channel;
}

/** Finds the markers of these dead letters, which were redriven or discarded. A marker holds an offset and a time. */
export function markersQuery(letters: readonly FlowRecord[]): ScanQuery<LinkedStep> {
  const letterOf = ({ channel, value, headers }: StoredMessage): FlowRecord | undefined =>
    letters.find(
      (letter) =>
        markerChannelOf(letter) === channel &&
        String(letter.message.offset) === fromUtf8(value ?? new Uint8Array()) &&
        String(letter.message.timestampMs) === shortHeader(headers, HEADER.originTimestamp),
    );
  return {
    order: 'oldest',
    matcher: {
      mayMatch: () => true,
      matches: (marker) => letterOf(marker) !== undefined,
    },
    keep: (marker) => {
      const { id, step } = letterOf(marker)!;
      const type = marker.headers.has(HEADER.discarded) ? 'discard' : 'redrive';
      return { id, step: { type, atMs: marker.timestampMs, group: step.group ?? '' } };
    },
  };
}
