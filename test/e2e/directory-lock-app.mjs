// For `directory-lock.spec.ts`: takes or releases a lock on command, prints the outcome, and stays alive.
import { createInterface } from 'node:readline';
import { NodeDisk } from '@trunkline/platform';

const [path, mechanism] = process.argv.slice(2);

/** The lock of Trunkline 0.1.0. */
async function lockWithSqliteOnly() {
  const { DatabaseSync } = await import('node:sqlite');
  const database = new DatabaseSync(path, { timeout: 0 });
  try {
    database.exec('PRAGMA journal_mode=MEMORY; PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE');
  } catch {
    throw Object.assign(new Error('locked'), { code: 'ELOCKED' });
  }
  return database;
}

console.log('ready');
for await (const command of createInterface({ input: process.stdin })) {
  try {
    if (command === 'release') await globalThis.lock.release();
    else globalThis.lock = await (mechanism === 'sqlite' ? lockWithSqliteOnly() : new NodeDisk().lock(path));
    console.log('ok');
  } catch (error) {
    console.log(error.code ?? error.message);
  }
}
