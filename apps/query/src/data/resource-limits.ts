import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import type { QueryLimits } from '../config.js';

/** Creates an in-memory database within the limits of memory and disk. Without `workDir`, it does not spill. */
export async function limitedInstance(
  limits: QueryLimits,
  workDir: string | undefined,
  settings: Readonly<Record<string, string>>,
): Promise<DuckDBInstance> {
  const instance = await DuckDBInstance.create(':memory:', {
    ...settings,
    memory_limit: `${limits.maxMemoryBytes}B`,
    temp_directory: workDir === undefined ? '' : join(workDir, 'spill'),
    enable_external_file_cache: 'false',
  });
  const connection = await instance.connect();
  // DuckDB also accepts `max_temp_directory_size` as an option of `create`, but then does not enforce it.
  await connection.run(`SET max_temp_directory_size = '${limits.maxSpillBytes}B'`);
  connection.closeSync();
  return instance;
}

/**
 * If a DuckDB error is about the limit on memory or on temporary files, returns a message that names this service's
 * environment variable instead of DuckDB's setting.
 */
export function exceededLimit(message: string): string | undefined {
  const [, cause] = /^[\w :]*?Out of Memory Error: (.*)/.exec(message) ?? [];
  if (cause === undefined) return undefined;
  return message.includes('max_temp_directory_size')
    ? `the temporary files exceed QUERY_SPILL_MAX: ${cause}`
    : `the memory use exceeds QUERY_MEMORY_MAX: ${cause}`;
}
