import { describe, expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { isBounded } from './memory.js';

/** Measures before, with and after about 32 MiB of objects. */
const PROGRAM = `
  import { retainedMiB } from ${JSON.stringify(new URL('memory.ts', import.meta.url).href)};
  const objects = [];
  const before = retainedMiB();
  for (let at = 0; at < 2 ** 20; at++) objects.push({ at });
  const full = retainedMiB();
  objects.length = 0;
  console.log(JSON.stringify({ before, full, empty: retainedMiB() }));
`;

describe('the memory check of a soak', () => {
  // It has its own process, because a Jest worker can free the modules of earlier specs at any time.
  it('counts retained memory, not garbage', () => {
    const output = execFileSync(process.execPath, ['--input-type=module', '--eval', PROGRAM], { encoding: 'utf8' });
    const { before, full, empty } = JSON.parse(output);
    expect(full - before).toBeGreaterThan(16);
    expect(empty - before).toBeLessThan(8);
  });

  it('accepts fluctuation and rejects steady growth', () => {
    const minutes = Array.from({ length: 40 }, (_, minute) => minute);
    expect(isBounded(minutes.map((minute) => 25 + (minute % 7)))).toBe(true);
    expect(isBounded(minutes.map((minute) => (minute < 10 ? 15 : 25)))).toBe(true);
    expect(isBounded(minutes.map((minute) => 25 + minute))).toBe(false);
  });
});
