#!/usr/bin/env node
// Starts the built program, in the checkout and in the installed package alike. Plain JavaScript, so that it can
// report an old Node or a missing build.
import { existsSync } from 'node:fs';
import module from 'node:module';

const program = new URL('../../../dist/esm/cli.js', import.meta.url);

if (Number.parseInt(process.versions.node) < 26) {
  process.stderr.write(`trunkline: Node ${process.versions.node} is not supported; use 26 or newer\n`);
  process.exitCode = 1;
} else if (!existsSync(program)) {
  process.stderr.write('trunkline: the program is not built; run "npm run build" in the checkout\n');
  process.exitCode = 1;
} else {
  module.enableCompileCache(); // Keeps compiled code between starts.
  const { main } = await import(program.href);
  await main();
}
