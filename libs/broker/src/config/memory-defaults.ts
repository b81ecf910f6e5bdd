import { BROKER_CONFIG_DEFINITIONS } from '@trunkline/metadata';
import type { SettingsSource } from './merge-settings.js';

/** From this much memory, the settings keep their usual defaults: 1 GB, which Linux rounds down to whole pages. */
export const AMPLE_MEMORY_BYTES = 999_000_000;
/** Leaves a fetch 1.7 MiB, which is more than the largest batch by default. */
const SHARE_MIN = 1 / 32;
const SCALED_SETTINGS = ['queued.max.request.bytes', 'trunkline.queued.max.response.bytes', 'fetch.max.bytes'];

/** The defaults for a process that may use `memoryBytes`, inside and outside its heap. Any other source overrides them. */
export function memoryDefaults(memoryBytes: number): SettingsSource {
  // The share is squared, because the idle process and its caches take most of a small limit.
  const share = Math.max(SHARE_MIN, (memoryBytes / AMPLE_MEMORY_BYTES) ** 2);
  const scaled = (name: string): string =>
    String(Math.floor(share * Number(BROKER_CONFIG_DEFINITIONS.get(name)?.defaultValue)));
  const names = share < 1 ? SCALED_SETTINGS : [];
  return { origin: 'the memory limit', values: new Map(names.map((name) => [name, scaled(name)])) };
}
