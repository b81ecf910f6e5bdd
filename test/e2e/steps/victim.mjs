// The instance that kills itself. Its argument is the JSON of a run's settings.
import { flushCompileCache } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { startApp } from './app.mjs';
import { Journal } from './journal.mjs';

process.once('disconnect', () => process.exit(1));
const { folder, killAt, ids, ...settings } = JSON.parse(process.argv[2]);
const app = await startApp(settings, new Journal(folder, killAt));
flushCompileCache(); // Shortens the next start. Node would otherwise write the cache only at a normal exit.
while (!(await app.act(ids))) await sleep(20);
