import { expect, it } from '@jest/globals';
import { brokerConfig } from './broker-config.js';
import { memoryDefaults } from './memory-defaults.js';

const MIB = 1024 * 1024;

function mibOf(memoryBytes: number, settings: Record<string, string> = {}) {
  const given = { origin: 'a test', values: new Map(Object.entries(settings)) };
  const config = brokerConfig([memoryDefaults(memoryBytes), given]);
  const { queuedRequestBytesMax: requests, queuedResponseBytesMax: responses } = config.limits;
  return [requests, responses, config.integer('fetch.max.bytes')].map((bytes) => Math.round(bytes / MIB));
}

it.each([
  [Infinity, [256, 256, 55]],
  [1_000_000_000, [256, 256, 55]],
  [512 * MIB, [74, 74, 16]],
  [256 * MIB, [18, 18, 4]],
  [64 * MIB, [8, 8, 2]],
])('with %d bytes of memory, requests, responses and one fetch get %j MiB', (memoryBytes, expected) => {
  expect(mibOf(memoryBytes)).toEqual(expected);
});

it.each([4_096, 65_536])('a limit of 1 GB changes no default after it is rounded to pages of %d bytes', (pageBytes) => {
  expect(memoryDefaults(Math.floor(1e9 / pageBytes) * pageBytes).values.size).toBe(0);
});

it('a setting overrides the default for the memory', () => {
  const settings = { 'queued.max.request.bytes': '-1', 'fetch.max.bytes': String(55 * MIB) };
  expect(mibOf(256 * MIB, settings)).toEqual([Infinity, 18, 55]);
});
