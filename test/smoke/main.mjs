// `npm run test:smoke` runs the benchmark and the soak tests briefly, to prove that they still work. It checks that they
// produce results and a verdict, and never checks a speed. It needs a current build.
import { benchChecks } from './bench.mjs';
import { roleChecks } from './roles.mjs';
import { soakChecks } from './soak.mjs';

// Exiting runs the 'exit' handlers, which stop the child processes and remove their directories.
for (const [signal, code] of Object.entries({ SIGINT: 130, SIGTERM: 143 }))
  process.on(signal, () => process.exit(code));

let passed = 0;
let failed = 0;

/** Runs the checks in order. A check passes by resolving, and is skipped by resolving with `{ skipped: reason }`. */
async function runChecks(checks) {
  for (const [title, check] of checks) {
    try {
      const outcome = await check();
      if (outcome?.skipped === undefined) passed += 1;
      console.log(outcome?.skipped === undefined ? `ok: ${title}` : `left out: ${title}: ${outcome.skipped}`);
    } catch (error) {
      failed += 1;
      console.log(`failed: ${title}: ${error.message}`);
    }
  }
}

// The soaks mostly wait, so they run beside the benchmark checks.
await Promise.all([...soakChecks.map((check) => runChecks([check])), runChecks(benchChecks), runChecks(roleChecks)]);
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
