// The program of the database process. `DatabaseProcess` starts it.
import type { QueryConfig } from '../config.js';
import { QueryDatabase, type RunningQuery } from '../data/database.js';
import { ordersTable } from '../data/orders-table.js';
import { QueryError } from '../data/query-error.js';
import { folderTables } from '../files/folder-tables.js';
import { type Command, OPEN_ID, type Reply } from './messages.js';
import { type WorkDirectory, createWorkDirectory } from './work-directory.js';

/** A batch of wide rows is sent in parts of about this many characters. */
const MAX_REPLY_LENGTH = 1_000_000;

interface OpenQuery {
  readonly controller: AbortController;
  rows?: RunningQuery['rows'];
  jsonRows?: AsyncGenerator<string[], void, undefined>;
}

const queries = new Map<number, OpenQuery>();
let directory: WorkDirectory | undefined;

/**
 * Imports the files in QUERY_FILES and opens the database. A file named `orders` replaces the generated table of that
 * name.
 */
async function open(config: QueryConfig): Promise<unknown> {
  const warnings: string[] = [];
  try {
    directory = await createWorkDirectory(config.dataDir);
  } catch (reason) {
    warnings.push(`queries cannot spill to QUERY_DATA_DIR, so large ones will fail: ${(reason as Error).message}`);
  }
  const files = await folderTables(config, directory?.path);
  const hasOrders = Object.keys(files).some((name) => name.toLowerCase() === 'orders');
  const tables = hasOrders
    ? files
    : { ...files, orders: await ordersTable(config.dataDir, config.rows, directory?.path) };
  const database = await QueryDatabase.open(tables, config.limits, directory?.path);
  process.on('message', (command: Command) => handle(database, command));
  return { tables: database.tables, warnings };
}

function handle(database: QueryDatabase, command: Command): void {
  const { id, type } = command;
  const query = queries.get(id) ?? { controller: new AbortController() };
  if (type === 'start') {
    queries.set(id, query);
    void reply(id, async () => {
      const { rows, ...heading } = await database.query(command.sql, query.controller.signal, command.timeoutMs);
      query.rows = rows;
      query.jsonRows = asJson(rows);
      return heading;
    });
  } else if (type === 'next') {
    void reply(id, async () => (await query.jsonRows?.next())?.value);
  } else if (type === 'abort') {
    query.controller.abort();
  } else {
    queries.delete(id);
    void query.rows?.return();
  }
}

async function* asJson(batches: RunningQuery['rows']): AsyncGenerator<string[], void, undefined> {
  for await (const batch of batches) {
    let part: string[] = [];
    let length = 0;
    for (const row of batch) {
      if (length >= MAX_REPLY_LENGTH) {
        yield part;
        [part, length] = [[], 0];
      }
      const json = JSON.stringify(row);
      part.push(json);
      length += json.length;
    }
    yield part;
  }
}

async function reply(id: number, run: () => Promise<unknown>): Promise<void> {
  const message: Reply = await run().then(
    (value) => ({ id, value }),
    (error: Error) => ({
      id,
      error: { code: error instanceof QueryError ? error.code : undefined, message: error.message },
    }),
  );
  // Sending fails only if the parent process has exited, and the `disconnect` event then calls `exit`.
  process.send?.(message, () => {});
}

function exit(): void {
  try {
    directory?.remove();
  } finally {
    process.kill(process.pid, 'SIGKILL'); // `process.exit` would wait for the running queries.
  }
}

// Ignore signals. A terminal or a service manager sends them to both processes, and the parent still needs this one
// while it drains.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
process.once('disconnect', exit);
process.once('message', (config: QueryConfig) => void reply(OPEN_ID, () => open(config)));
if (!process.connected) exit();
