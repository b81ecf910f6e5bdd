// Starts a sample as a process, puts it under a load, and reports its peak memory.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { peakResidentMb } from './measure.mjs';
import { DEFAULT_FLUSH, freePort, serve, startBroker } from './servers.mjs';

/** Without these limits, V8 postpones collections for longer in a longer run, and the peak would measure garbage. */
const HEAP_LIMITS = ['--max-old-space-size=160', '--max-semi-space-size=16'];

/** Adds the peaks of its children, because the query service runs DuckDB in one. */
function peakMb({ pid }) {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  return children.reduce((sum, child) => sum + peakMb({ pid: child }), peakResidentMb(pid));
}

/** Returns the peak of each process. With `isEmbedded`, the sample runs as a user starts it, without V8 flags. */
export async function measureSample(app, isEmbedded, dir, settings, load) {
  const broker = isEmbedded ? undefined : await startBroker(DEFAULT_FLUSH);
  const port = await freePort();
  const prefix = app.toUpperCase();
  const env = {
    ...settings,
    [`${prefix}_PORT`]: port,
    [`${prefix}_DATA_DIR`]: join(dir, 'data'),
    ...(broker && { TRUNKLINE_BROKERS: `127.0.0.1:${broker.port}` }),
  };
  let service;
  try {
    service = await serve(
      process.execPath,
      [...(isEmbedded ? [] : HEAP_LIMITS), `apps/${app}/dist/main.js`],
      port,
      dir,
      {
        env,
        readyTimeoutMs: 600_000, // The query service converts its files first.
        stdio: ['ignore', 'ignore', 'inherit'],
      },
    );
    await load(`http://127.0.0.1:${port}`);
    if (isEmbedded) return { 'service with its embedded broker': peakMb(service) };
    return { service: peakMb(service), broker: peakMb(broker) };
  } finally {
    await service?.stop();
    await broker?.stop();
  }
}
