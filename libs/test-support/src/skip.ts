import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, it } from '@jest/globals';

/** The prerequisites that `npm run test:engines` checks for. */
export type Needed =
  'Apache Kafka' | 'kcat' | 'postgresql' | 'python3-confluent-kafka' | 'redis-server' | 'valkey-server';

/**
 * The reason to skip tests that need a prerequisite, or undefined if it is installed. `npm run test:engines` lists the
 * missing ones in `TRUNKLINE_MISSING`. Apache Kafka also needs Java. `version` selects one of several versions.
 */
export function whyLeftOut(needed: Needed, version?: string): string | undefined {
  const name = version === undefined ? needed : `${needed} ${version}`;
  const missing = (process.env['TRUNKLINE_MISSING'] ?? '').split(',').filter((each) => each !== '');
  if (missing.some((each) => each.startsWith(name) || name.startsWith(each))) return `${name} is missing`;
  return needed === 'Apache Kafka' && missing.includes('java') ? 'java is missing' : undefined;
}

/** The reason to skip tests that read this file or directory, or undefined if it exists. */
export function whyFileMissing(path: string | URL): string | undefined {
  if (existsSync(path)) return undefined;
  return `${typeof path === 'string' ? path : fileURLToPath(path)} is missing`;
}

/** On Windows, the reason to skip tests that need a POSIX `feature`, such as `signals`. Undefined elsewhere. */
export function whyNotPosix(feature: string): string | undefined {
  return process.platform === 'win32' ? `needs POSIX ${feature}` : undefined;
}

/** Like `describe`, but with a `reason` it skips the tests and adds the reason to their name. */
export function describeUnless(reason: string | undefined, name: string, behaviours: () => void): void {
  if (reason === undefined) describe(name, behaviours);
  else describe.skip(`${name} (${reason})`, behaviours);
}

/** Like `it`, but with a `reason` it skips the test and adds the reason to its name. */
export function itUnless(
  reason: string | undefined,
  name: string,
  behaves: (() => Promise<void>) | (() => void),
  limitMs?: number,
): void {
  if (reason === undefined) it(name, behaves, limitMs);
  else it.skip(`${name} (${reason})`, behaves);
}
