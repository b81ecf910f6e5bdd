import { fromUtf8 } from '@trunkline/kernel';
import type { Delivery } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { propertyOf } from '../../core/errors/thrown-value.js';

/** The scheduled time of a regular tick. It is 0 for a redriven, manual or invalid one. */
export function timeOfTick({ value, headers }: Pick<Delivery, 'value' | 'headers'>): number {
  if (value === null || headers.has(HEADER.redrives)) return 0;
  try {
    const atMs = propertyOf(JSON.parse(fromUtf8(value)), 'atMs');
    return typeof atMs === 'number' ? atMs : 0;
  } catch {
    return 0;
  }
}
