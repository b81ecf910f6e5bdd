import type { MapEdge, ServiceStatus } from '../../../../libs/console/src/map/api-types.js';
import type { Tone } from '../ui/index.js';

export const STATUS_TONES: Readonly<Record<ServiceStatus, Tone>> = {
  up: 'success',
  down: 'danger',
  silent: 'warning',
  stopped: 'neutral',
  unknown: 'neutral',
};

export const STATE_TONES: Readonly<Record<MapEdge['state'], Tone>> = {
  running: 'success',
  starting: 'info',
  paused: 'warning',
  stalled: 'danger',
  failed: 'danger',
  inactive: 'neutral',
  unknown: 'neutral',
};

/** What it means for each kind of contract to be unread. */
export const UNREAD_LABELS = { topic: 'no subscribers', queue: 'no workers', call: 'no responders' } as const;
