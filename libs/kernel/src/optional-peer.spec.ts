import { createRequire } from 'node:module';
import { expect, it } from '@jest/globals';
import { explainMissingPeer } from './optional-peer.js';

function failureOfRequire(name: string): unknown {
  try {
    return createRequire(import.meta.url)(name);
  } catch (reason) {
    return reason;
  }
}

it.each(['@acme/absent', '@acme/absent/sub/file.js'])('gives the install command when %s is missing', (specifier) => {
  const cause = failureOfRequire(specifier);
  expect(explainMissingPeer('@acme/absent', 'acme()', cause)).toMatchObject({
    message:
      'acme() needs the package "@acme/absent", which is not installed. Install it with: npm install @acme/absent',
    code: 'MODULE_NOT_FOUND',
    cause,
  });
});

it.each([
  ['another package is missing', failureOfRequire('absent-too')],
  ['the package throws', new Error("'absent' failed to load")],
])('keeps the error when %s', (_case, reason) => {
  expect(explainMissingPeer('absent', 'acme()', reason)).toBe(reason);
});
