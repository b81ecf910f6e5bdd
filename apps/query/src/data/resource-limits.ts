import { join } from 'node:path';
import type { QueryLimits } from '../config.js';

/** DuckDB's settings for memory and disk. Without `workDir`, it does not spill. */
export function resourceSettings(limits: QueryLimits, workDir: string | undefined): Record<string, string> {
  return {
    memory_limit: `${limits.maxMemoryBytes}B`,
    temp_directory: workDir === undefined ? '' : join(workDir, 'spill'),
    max_temp_directory_size: `${limits.maxSpillBytes}B`,
    enable_external_file_cache: 'false',
  };
}

/** If DuckDB's error is about one of these limits, returns a message with the variable instead of DuckDB's setting. */
export function exceededLimit(message: string): string | undefined {
  const [, cause] = /^[\w :]*?Out of Memory Error: (.*)/.exec(message) ?? [];
  if (cause === undefined) return undefined;
  return message.includes('max_temp_directory_size')
    ? `the temporary files exceed QUERY_SPILL_MAX: ${cause}`
    : `the memory use exceeds QUERY_MEMORY_MAX: ${cause}`;
}
