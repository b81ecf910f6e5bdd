// Runs the `write` half of a fixture's scenarios, and stops with their work unfinished. See ../write-fixtures.mjs.
import { setClock } from '../application.mjs';
import { READ_AFTER_MS } from './jobs.mjs';
import { openStore } from './store.mjs';
import { VERSIONS } from './versions.mjs';

const { version, baseWrittenAtMs, ...target } = JSON.parse(process.argv[2]);
// A fixture that continues an earlier one also continues its time, so that the earlier data does not age.
if (baseWrittenAtMs !== undefined) setClock(baseWrittenAtMs + READ_AFTER_MS);
// Dead letters store the stack trace, whose frames would name this machine's paths.
Error.stackTraceLimit = 0;
const { stores, brokerSettings, writerSettings, nodes } = VERSIONS[version];
const settings = { ...brokerSettings?.[target.store], ...writerSettings?.[target.store] };
const store = await openStore(target, settings, nodes);
await Promise.all(Object.values(stores[store.name]).map((scenario) => scenario.write(store)));
// A single node shuts down cleanly. A cluster and all clients crash.
if (store.name === 'single-node') await store.host.close();
process.stdout.write(JSON.stringify({ writtenAtMs: Date.now() }), () => process.exit());
