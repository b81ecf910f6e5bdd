import { BROKER_CONFIG_DEFINITIONS } from '@trunkline/broker-metadata';
import type { SettingsSource } from './merge-settings.js';

/**
 * With at least this much memory, the broker's buffer sizes are not scaled down. It is slightly below 1 GB, because
 * Linux rounds a limit of 1 GB down to whole pages.
 */
export const AMPLE_MEMORY_BYTES = 999_000_000;
/**
 * The smallest factor by which the settings are scaled. It leaves `fetch.max.bytes` at 1.7 MiB, which is more than the
 * largest batch that the broker accepts by default.
 */
const SHARE_MIN = 1 / 32;
const SCALED_SETTINGS = ['queued.max.request.bytes', 'trunkline.queued.max.response.bytes', 'fetch.max.bytes'];

/**
 * Scales the default buffer sizes down for a process that may use only `memoryBytes` in total. Any other source of
 * settings overrides the result.
 */
export function memoryDefaults(memoryBytes: number): SettingsSource {
  // The share is squared, because the idle process and its caches take most of a small limit.
  const share = Math.max(SHARE_MIN, (memoryBytes / AMPLE_MEMORY_BYTES) ** 2);
  const scaled = (name: string): string =>
    String(Math.floor(share * Number(BROKER_CONFIG_DEFINITIONS.get(name)?.defaultValue)));
  const names = share < 1 ? SCALED_SETTINGS : [];
  return { origin: 'the memory limit', values: new Map(names.map((name) => [name, scaled(name)])) };
}
