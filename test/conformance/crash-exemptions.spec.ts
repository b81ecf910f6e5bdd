import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { RUN_WITHOUT_CRASHES, SHORTER_THAN_KAFKA_FAILOVER } from './crash-exemptions.js';

/** A title follows `it`, or the table of an `it.each`. */
const TITLE = /(\bit|(\]|const)\))\(\s*['"`].*/g;

// A renamed test silently loses its exemption, and then fails only now and then in the slow cluster run.
it('every crash exemption matches a test title of the conformance suite', () => {
  const titles = readdirSync('libs/test-support/src/conformance', { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .flatMap((file) => readFileSync(join(file.parentPath, file.name), 'utf8').match(TITLE) ?? []);
  const fragments = [...RUN_WITHOUT_CRASHES, ...SHORTER_THAN_KAFKA_FAILOVER];
  expect(fragments.filter((fragment) => !titles.some((title) => title.includes(fragment)))).toEqual([]);
});
