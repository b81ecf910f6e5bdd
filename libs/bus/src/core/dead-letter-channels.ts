import { channelFor, fromUtf8 } from '@trunkline/kernel';
import type { ChannelSpec, Delivery } from './engine.js';
import { DEAD_LETTER_RETENTION_MS } from './options/retention.js';

/** How long a service may be down, or a raised retention of the letters stay unnoticed, before markers are missing. */
const MARKER_GRACE_MS = 30 * 86_400_000;

/** A dead letter may be the only copy of a failed job, so it must not be deleted before its retention has passed. */
export function deadLetterSpec(group: string): ChannelSpec {
  return {
    channel: channelFor(group, 'dead'),
    partitions: 1,
    ignoresSizeLimit: true,
    defaultRetentionMs: DEAD_LETTER_RETENTION_MS,
  };
}

/**
 * The channels of a group's dead letters, and of the markers of those that are resolved. A letter would be open again
 * if its marker expired first.
 */
export function deadLetterChannels(group: string): { readonly letters: ChannelSpec; readonly markers: ChannelSpec } {
  const letters = deadLetterSpec(group);
  const outlives = { channel: letters.channel, byMs: MARKER_GRACE_MS };
  return { letters, markers: { ...letters, channel: channelFor(group, 'redriven'), outlives } };
}

/** The offset of the dead letter that a record of `<group>.redriven` resolves. Undefined if it is not a marker. */
export function markedOffset({ value }: Pick<Delivery, 'value'>): number | undefined {
  const text = value === null ? '' : fromUtf8(value);
  return /^\d+$/.test(text) ? Number(text) : undefined;
}
