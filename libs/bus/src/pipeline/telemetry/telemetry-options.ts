import type { AnnouncementOptions, BusOptions, JournalOptions } from '../../core/options/bus-options.js';
import { TrunklineError } from '../../core/errors/error.js';
import { typeName, wrongType } from '../../core/options/input-types.js';

type Ranges<Options> = Record<keyof Options, { readonly min: number; readonly max: number; readonly fallback: number }>;

const ANNOUNCEMENTS: Ranges<AnnouncementOptions> = { intervalMs: { min: 100, max: 600_000, fallback: 5_000 } };
const JOURNAL: Ranges<JournalOptions> = {
  sampleRate: { min: 0, max: 1, fallback: 1 },
  maxEntriesPerSecond: { min: 1, max: 10_000, fallback: 500 },
};

const IDLE_INTERVALS = 4;
const MAX_IDLE_INTERVAL_MS = 20_000;

/** The telemetry options with their defaults. A feature that is off is undefined. */
export interface TelemetrySettings {
  readonly announcements: Required<AnnouncementOptions> | undefined;
  readonly journal: Required<JournalOptions> | undefined;
}

/** Throws `MISUSE` for an invalid option. */
export function telemetrySettings({ announcements = true, journal = false }: BusOptions): TelemetrySettings {
  return {
    announcements: resolve<AnnouncementOptions>('announcements', announcements, ANNOUNCEMENTS),
    journal: resolve<JournalOptions>('journal', journal, JOURNAL),
  };
}

/** The time between the announcements of an idle process. It is a multiple of `intervalMs`. */
export function idleIntervalMs(intervalMs: number): number {
  return intervalMs * Math.max(1, Math.min(IDLE_INTERVALS, Math.floor(MAX_IDLE_INTERVAL_MS / intervalMs)));
}

function resolve<Options>(
  option: string,
  given: unknown,
  ranges: Ranges<Options>,
): Record<keyof Options, number> | undefined {
  if (given === false) return undefined;
  if (given !== true && typeName(given) !== 'Object') throw wrongType(option, 'true, false or an object', given);
  const values = (given === true ? {} : given) as Record<string, unknown>;
  const unknown = Object.keys(values).find((name) => !Object.hasOwn(ranges, name));
  if (unknown !== undefined) throw new TrunklineError('MISUSE', `unknown option ${option}.${unknown}`);
  const resolved = Object.keys(ranges).map((name) => {
    const { min, max, fallback } = ranges[name as keyof Options];
    const value = values[name] ?? fallback;
    if (typeof value === 'number' && value >= min && value <= max) return [name, value];
    const got = typeof value === 'number' ? value : typeName(value);
    throw new TrunklineError('MISUSE', `${option}.${name} must be a number from ${min} to ${max}, got ${got}`);
  });
  return Object.fromEntries(resolved) as Record<keyof Options, number>;
}
