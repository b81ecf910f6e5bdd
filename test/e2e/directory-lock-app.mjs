// For `directory-lock.spec.ts`: takes or releases a lock on command, prints the outcome, and stays alive.
import { createInterface } from 'node:readline';
import { NodeDisk } from '@trunkline/platform';

const [path] = process.argv.slice(2);

console.log('ready');
for await (const command of createInterface({ input: process.stdin })) {
  try {
    if (command === 'release') await globalThis.lock.release();
    else globalThis.lock = await new NodeDisk().lock(path);
    console.log('ok');
  } catch (error) {
    console.log(error.code ?? error.message);
  }
}
