// Runs the `read` half of a fixture's scenarios on a copy of it, and prints what each one found.
import { inspect } from 'node:util';
import { startConsoleServer } from '@trunkline/console';
import { setClock } from '../application.mjs';
import { READ_AFTER_MS } from './jobs.mjs';
import { openStore } from './store.mjs';
import { VERSIONS } from './versions.mjs';

const { version, writtenAtMs, ...target } = JSON.parse(process.argv[2]);
setClock(writtenAtMs + READ_AFTER_MS);
const { stores, brokerSettings } = VERSIONS[version];
// The scenarios cannot import the console, because they are also bundled with commits that lack it.
const store = { ...(await openStore(target, brokerSettings)), writtenAtMs, startConsoleServer };
const found = await Promise.all(
  Object.entries(stores[store.name]).map(async ([name, scenario]) => {
    return [name, await scenario.read(store).catch((error) => ({ error: inspect(error) }))];
  }),
);
process.stdout.write(JSON.stringify(Object.fromEntries(found)), () => process.exit());
