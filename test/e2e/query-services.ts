import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestProcess, freePort, startBrokerProcess, startProcess } from '@trunkline/test-support';

/** The number of rows in the table `orders`. */
export const ROWS = 500_000;

export interface QueryService {
  readonly process: TestProcess;
  readonly url: string;
}

/** A broker and two processes of the query service, in a temporary data directory. */
export class QueryServices {
  private constructor(
    private readonly dataDir: string,
    private readonly broker: TestProcess,
    readonly all: readonly [QueryService, QueryService],
  ) {}

  static async start(): Promise<QueryServices> {
    const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-queries-'));
    const brokerPort = await freePort();
    const broker = await startBrokerProcess(brokerPort, join(dataDir, 'broker'), {
      'http.listener': 'off',
      'group.min.session.timeout.ms': '1000',
    });
    const start = async (): Promise<QueryService> => {
      const port = await freePort();
      const process = await startProcess('apps/query/dist/main.js', [], {
        QUERY_PORT: String(port),
        QUERY_DATA_DIR: join(dataDir, 'query'),
        QUERY_ROWS: String(ROWS),
        QUERY_JOB_TIME_MS_MAX: '25000',
        TRUNKLINE_BROKERS: `127.0.0.1:${brokerPort}`,
      });
      return { process, url: `http://127.0.0.1:${port}` };
    };
    const first = await start(); // The first process generates the table for both.
    return new QueryServices(dataDir, broker, [first, await start()]);
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map(({ process }) => process.kill()));
    await this.broker.kill();
    rmSync(this.dataDir, { recursive: true, force: true });
  }
}
