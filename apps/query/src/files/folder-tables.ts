import { createHash } from 'node:crypto';
import { type Dirent, existsSync } from 'node:fs';
import { mkdir, readFile, readdir, stat, writeFile } from 'node:fs/promises';
import { join, parse, resolve } from 'node:path';
import type { DuckDBConnection } from '@duckdb/node-api';
import { TextFileError } from '@trunkline/platform';
import type { QueryConfig } from '../config.js';
import type { Tables } from '../data/database.js';
import { exceededLimit, limitedInstance } from '../data/resource-limits.js';
import { importCsv } from './import-csv.js';

/** Leaves out hidden files, and the lock files of spreadsheet programs. */
const DATA_FILE = /^[^.~].*\.(csv|tsv|parquet)$/i;
const WORKBOOK = /^[^.~].*\.(xls[xmb]?|ods|numbers)$/i;
/** Raise it when the rules for CSV files change, so that unchanged files are converted again. */
const RULES_VERSION = 7;

/** Returns a table for each data file of the configured folder. A file that cannot be read does not affect the others. */
export async function folderTables(config: QueryConfig, workDir?: string): Promise<Tables> {
  if (config.filesDir === undefined) return {};
  const entries = await readdir(config.filesDir, { withFileTypes: true }).catch((cause: Error) => {
    throw new Error(`the folder QUERY_FILES cannot be read: ${cause.message}`, { cause });
  });
  const files = entries.filter(({ name }) => DATA_FILE.test(name));
  const instance = await limitedInstance(config.limits, workDir, {
    threads: '1',
    // `ROW_GROUP_SIZE_BYTES` requires this setting. With one thread, the rows keep their order anyway.
    preserve_insertion_order: 'false',
  });
  const connection = await instance.connect();
  // Detecting each column's type takes several queries. Without the cache, each would parse the Parquet footer again,
  // which is large in a file with many columns.
  await connection.run('SET parquet_metadata_cache = true');
  const tables = new Map<string, string | Error>();
  for (const file of files) {
    const table = await parquetOf(connection, file, config, workDir).catch((cause: Error) => unreadable(file, cause));
    tables.set(tableName(file, files), table);
  }
  connection.closeSync();
  instance.closeSync();
  for (const file of entries.filter(({ name }) => WORKBOOK.test(name))) {
    const isExported = files.some((other) => stem(other).toLowerCase() === stem(file).toLowerCase());
    if (isExported) continue;
    tables.set(stem(file), unreadable(file, new Error('workbooks are not supported; save each sheet as CSV')));
  }
  return Object.fromEntries(tables);
}

function stem({ name }: Dirent): string {
  return parse(name).name;
}

/** The file's name, without its extension unless another file would get the same name. */
function tableName(file: Dirent, files: readonly Dirent[]): string {
  const isShared = files.some((other) => other !== file && stem(other).toLowerCase() === stem(file).toLowerCase());
  return isShared ? file.name : stem(file);
}

async function parquetOf(
  connection: DuckDBConnection,
  file: Dirent,
  { dataDir, filesEncoding, limits }: QueryConfig,
  workDir: string | undefined,
): Promise<string> {
  if (!file.isFile()) throw new Error('not a regular file; links and folders are not followed');
  const path = resolve(file.parentPath, file.name);
  if (/\.parquet$/i.test(path)) {
    if (/[*?[]/.test(path)) throw new Error('DuckDB takes *, ? and [ in its path as wildcards; rename it');
    return path;
  }
  const directory = resolve(dataDir, 'imported');
  await mkdir(directory, { recursive: true, mode: 0o750 });
  const target = join(directory, `${createHash('sha256').update(path).digest('hex')}.parquet`);
  const { size, mtimeMs, ctimeMs } = await stat(path);
  const version = JSON.stringify([size, mtimeMs, ctimeMs, filesEncoding, RULES_VERSION]);
  const importedVersion = await readFile(`${target}.version`, 'utf8').catch(() => '');
  if (version === importedVersion && existsSync(target)) return target;
  await importCsv(connection, path, filesEncoding, target, {
    workDir: workDir ?? directory,
    maxMemoryBytes: limits.maxMemoryBytes,
  });
  await writeFile(`${target}.version`, version);
  return target;
}

/** Omits DuckDB's advice, which is about options that the service does not have. */
function unreadable({ name }: Dirent, cause: Error): Error {
  if (cause instanceof TextFileError) return cause;
  const reason =
    exceededLimit(cause.message) ??
    cause.message.replace(/\s*Possible (fixes|solution).*/is, '').replaceAll(/\n+/g, '; ');
  return new Error(`${name} cannot be read: ${reason}`, { cause });
}
