#!/usr/bin/env node
// Starts the built program, in the checkout and in the installed package alike. Plain JavaScript, so that it can
// report an old Node or a missing build. It is CommonJS, which saves loading Node's ESM loader.
const program = require('node:path').join(__dirname, '../../../dist/cjs/broker.js');

if (Number.parseInt(process.versions.node) < 26) {
  process.stderr.write(`trunkline-broker: Node ${process.versions.node} is not supported; use 26 or newer\n`);
  process.exitCode = 1;
} else if (!require('node:fs').existsSync(program)) {
  process.stderr.write('trunkline-broker: the program is not built; run "npm run build" in the checkout\n');
  process.exitCode = 1;
} else {
  // Each log that is being synced takes a thread. Node reads this when it first uses its pool.
  process.env.UV_THREADPOOL_SIZE ||= '64';
  require('node:module').enableCompileCache(); // Keeps compiled code between starts.
  require(program).main();
}
