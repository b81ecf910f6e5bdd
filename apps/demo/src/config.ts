import { join } from 'node:path';
import { envNumber } from '@trunkline/platform';

/** The variables of the services and the broker that the demo overrides, with the reason that it prints for each. */
export const IGNORED_VARIABLES: Readonly<Record<string, string>> = {
  SMTP_URL: 'every e-mail goes to its own inbox; use "npm run start:email" for a real mail server',
  TRUNKLINE_BROKERS: 'it starts its own brokers',
  TRUNKLINE_LISTENERS: 'set TRUNKLINE_PORT instead',
  TRUNKLINE_LOG_DIRS: 'set TRUNKLINE_DATA_DIR instead',
  EMAIL_DATA_DIR: 'set TRUNKLINE_DATA_DIR instead',
  QUERY_DATA_DIR: 'set TRUNKLINE_DATA_DIR instead',
};

/** The console uses a free port if this one is in use. */
export const DEFAULT_CONSOLE_PORT = 3004;

/** The ports and data settings of the demo. */
export interface DemoConfig {
  readonly host: string;
  /** Whether the demo runs three brokers (`--cluster`). */
  readonly isCluster: boolean;
  /** The first broker's Kafka port (`TRUNKLINE_PORT`). */
  readonly brokerPort: number;
  /** The ports of all brokers, in the order of their ids. */
  readonly brokerPorts: readonly number[];
  /** `EMAIL_PORT`, `QUERY_PORT`, `INBOX_PORT`: the HTTP ports. */
  readonly emailPort: number;
  readonly queryPort: number;
  readonly inboxPort: number;
  /** The inbox's host names besides `localhost` and IP addresses (`INBOX_ALLOWED_HOSTS`). */
  readonly inboxHosts: readonly string[];
  /** `CONSOLE_PORT`, if it is set. 0 selects a free port. */
  readonly consolePort: number | undefined;
  /** Whether the demo keeps sending orders and queries (`DEMO_TRAFFIC`). */
  readonly hasTraffic: boolean;
  /** The directory for all data: `TRUNKLINE_DATA_DIR`, or for a cluster a folder in it. */
  readonly dataDir: string;
  /** The number of rows in the query service's table (`QUERY_ROWS`). */
  readonly queryRows: number;
}

/** Reads the settings from the environment. An invalid value throws an error that names the variable and its range. */
export function demoConfig(environment: Readonly<Record<string, string | undefined>>, isCluster: boolean): DemoConfig {
  const brokerPort = envNumber(environment, 'TRUNKLINE_PORT', 9092, 1, isCluster ? 65_526 : 65_535);
  const dataDir = environment['TRUNKLINE_DATA_DIR'] || '.trunkline';
  return {
    host: '127.0.0.1',
    isCluster,
    brokerPort,
    brokerPorts: isCluster ? [brokerPort, brokerPort + 1, brokerPort + 2] : [brokerPort],
    emailPort: envNumber(environment, 'EMAIL_PORT', 3001, 1, 65_535),
    queryPort: envNumber(environment, 'QUERY_PORT', 3002, 1, 65_535),
    inboxPort: envNumber(environment, 'INBOX_PORT', 3003, 1, 65_535),
    inboxHosts: environment['INBOX_ALLOWED_HOSTS']?.match(/[^\s,]+/g) ?? [],
    consolePort: environment['CONSOLE_PORT'] ? envNumber(environment, 'CONSOLE_PORT', 0, 0, 65_535) : undefined,
    hasTraffic: envNumber(environment, 'DEMO_TRAFFIC', 1, 0, 1) === 1,
    // A stored cluster cannot change its ports, so each port has its own cluster.
    dataDir: isCluster ? join(dataDir, `cluster-${brokerPort}`) : dataDir,
    queryRows: envNumber(environment, 'QUERY_ROWS', 2_000_000, 1, 100_000_000),
  };
}

export function brokerAddresses({ host, brokerPorts }: DemoConfig): string[] {
  return brokerPorts.map((port) => `${host}:${port}`);
}
