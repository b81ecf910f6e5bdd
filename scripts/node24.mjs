// Usage: node scripts/node24.mjs FILE [ARGUMENTS...]
// Runs a script on Node 24 or newer, also where the system's Node is older.
import { runOnTestNode } from './test-node.mjs';

runOnTestNode(process.argv.slice(2));
