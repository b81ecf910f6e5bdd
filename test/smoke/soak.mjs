// Runs both soak tests for a few seconds. Their seeds are chosen so that the first kill happens as early as possible.
import assert from 'node:assert/strict';
import { freePort } from '../bench/lib/servers.mjs';
import { runScript } from './run-script.mjs';

/** Runs a soak, which must pass, and asserts that each pattern captures a positive count in its output. */
async function checkSoak(flags, patterns) {
  const output = await runScript(['test/soak/main.mjs', ...flags, '--port', String(await freePort())]);
  for (const pattern of [...patterns, /^(\d+) passed, 0 failed$/m])
    assert.ok(Number(pattern.exec(output)?.[1]) > 0, `no positive count matches ${pattern} in:\n${output}`);
}

export const soakChecks = [
  [
    'the client soak survives a broker kill',
    () => checkSoak(['--minutes', '0.12', '--seed', '519'], [/^kills +(\d+)/m, /^records .* (\d+) acknowledged/m]),
  ],
  [
    'the bus soak survives the kill of a member',
    () =>
      checkSoak(
        ['--bus', '--minutes', '0.1', '--seed', '795'],
        [/^faults +(\d+) members killed/m, /jobs: (\d+) enqueued/, /events: (\d+) received/, /requests: (\d+) correct/],
      ),
  ],
];
