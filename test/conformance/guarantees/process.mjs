// Runs the service in a process that a test can kill or freeze. Usage: process.mjs SETTINGS_AS_JSON
import { writeSync } from 'node:fs';
import { combined } from 'trunkline';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { startService } from './service.mjs';

function engineAt(server) {
  if ('topics' in server) return combined({ topics: engineAt(server.topics), rest: engineAt(server.rest) });
  return 'url' in server ? redis(server) : kafka(server);
}

const { address, ...settings } = JSON.parse(process.argv[2]);
// Written synchronously, because the process may block or crash next.
const record = (entry) => writeSync(1, `${JSON.stringify(entry)}\n`);
process.stdin.on('end', () => process.exit(1)).resume();
await startService({
  ...settings,
  record,
  released: new Promise(() => {}),
  createEngine: () => engineAt(address),
});
record({ type: 'ready' });
