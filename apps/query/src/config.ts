import { ConfigError, envNumber } from './environment.js';

/** The settings of the query service. They are read from the environment once, at startup. */
export interface QueryConfig {
  /** The address of the HTTP server. */
  readonly host: string;
  readonly port: number;
  /** The base URL of links in e-mails, without a trailing slash. */
  readonly publicUrl: string;
  /** Bootstrap brokers as `host:port`. If empty, the service uses an embedded broker. */
  readonly brokers: readonly string[];
  /** The directory for the Parquet files and for the embedded broker's logs. */
  readonly dataDir: string;
  /** The number of rows in the generated table. */
  readonly rows: number;
  readonly limits: QueryLimits;
}

/** The resource limits of a query. */
export interface QueryLimits {
  /** In characters. */
  readonly maxSqlLength: number;
  /** The time from the start to the last row. */
  readonly timeoutMs: number;
  /** The rows in a single response (`query.run`). */
  readonly maxResponseRows: number;
  /** The JSON size of the values in a single response, which must fit in one message. */
  readonly maxResponseBytes: number;
  /** The rows in a streamed result (`query.rows`) or in the result of a job. */
  readonly maxStreamRows: number;
  /** The JSON size of a streamed result. */
  readonly maxStreamBytes: number;
  /** The time limit of a query that runs as a job. */
  readonly jobTimeoutMs: number;
  /** The JSON size of a job's result, which is stored until it expires. */
  readonly maxJobBytes: number;
  /** DuckDB's memory limit. */
  readonly maxMemoryBytes: number;
}

export const DEFAULT_LIMITS: QueryLimits = {
  maxSqlLength: 10_000,
  timeoutMs: 20_000,
  maxResponseRows: 1_000,
  maxResponseBytes: 900_000,
  maxStreamRows: 5_000_000,
  maxStreamBytes: 1_000_000_000,
  jobTimeoutMs: 120_000,
  maxJobBytes: 100_000_000,
  maxMemoryBytes: 512 * 1024 * 1024,
};

/** Reads the settings from the environment. An invalid value throws an error that names the variable and its range. */
export function queryConfig(environment: Readonly<Record<string, string | undefined>>): QueryConfig {
  const host = environment['QUERY_HOST'] ?? '127.0.0.1';
  const port = envNumber(environment, 'QUERY_PORT', 3002, 0, 65_535);
  const publicUrl = environment['QUERY_PUBLIC_URL'] ?? `http://${host.includes(':') ? `[${host}]` : host}:${port}`;
  if (!/^https?:\/\//.test(publicUrl) || !URL.canParse(publicUrl)) {
    throw new ConfigError(`QUERY_PUBLIC_URL=${publicUrl}: expected a URL such as https://queries.example.com`);
  }
  return {
    host,
    port,
    publicUrl: publicUrl.replace(/\/$/, ''),
    brokers: (environment['TRUNKLINE_BROKERS'] ?? '').split(',').filter((broker) => broker !== ''),
    dataDir: environment['QUERY_DATA_DIR'] ?? '.trunkline/query',
    rows: envNumber(environment, 'QUERY_ROWS', 2_000_000, 1, 100_000_000),
    limits: {
      ...DEFAULT_LIMITS,
      timeoutMs: envNumber(environment, 'QUERY_TIME_MS_MAX', DEFAULT_LIMITS.timeoutMs, 1, 600_000),
      jobTimeoutMs: envNumber(environment, 'QUERY_JOB_TIME_MS_MAX', DEFAULT_LIMITS.jobTimeoutMs, 1, 3_600_000),
      maxStreamRows: envNumber(environment, 'QUERY_ROWS_MAX', DEFAULT_LIMITS.maxStreamRows, 1, 1_000_000_000),
    },
  };
}

/** Nest's token for the {@link QueryConfig}. */
export const QUERY_CONFIG = Symbol('QueryConfig');
