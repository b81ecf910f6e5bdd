import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestProcess, freePorts, startProcess, until } from '@trunkline/test-support';
import { descendantsOf, isAlive } from '../processes.js';

/** `npm start -- --cluster` with its own ports and data directory. */
export class ClusterDemo {
  readonly #dataDir = mkdtempSync(join(tmpdir(), 'trunkline-demo-cluster-'));
  #firstPort: number | undefined;
  #process: TestProcess | undefined;

  get output(): string {
    return this.#process!.lines.join('\n');
  }

  async start(environment: Record<string, string> = {}): Promise<void> {
    const port = (this.#firstPort ??= await freePorts(6));
    const own = {
      TRUNKLINE_PORT: String(port),
      EMAIL_PORT: String(port + 3),
      QUERY_PORT: String(port + 4),
      INBOX_PORT: String(port + 5),
      CONSOLE_PORT: '0',
      TRUNKLINE_DATA_DIR: this.#dataDir,
      QUERY_ROWS: '1000',
    };
    this.#process = await startProcess('apps/demo/dist/main.js', ['--cluster'], { ...own, ...environment });
  }

  /** The latest process id that the demo has printed for a broker. */
  pidOf(id: number): number {
    const [, pid] = [...this.output.matchAll(new RegExp(`^broker ${id} .*process (\\d+)$`, 'gm'))].at(-1) ?? [];
    if (pid === undefined) throw new Error(`the demo has printed no process id of broker ${id}:\n${this.output}`);
    return Number(pid);
  }

  async recipientsOf(subjectPart: string): Promise<string[]> {
    const response = await fetch(`http://127.0.0.1:${this.#firstPort! + 5}/mails`);
    const mails = (await response.json()) as { to: string; subject: string }[];
    return mails.filter(({ subject }) => subject.includes(subjectPart)).map(({ to }) => to);
  }

  placeOrder(id: string): Promise<Response> {
    const items = [{ product: 'anvil', quantity: 1, price: 1 }];
    return fetch(`http://127.0.0.1:${this.#firstPort! + 3}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ id, email: 'bob@example.com', name: 'Bob', items }),
    });
  }

  /** Sends `signal`, and waits for the demo and all its descendants to exit. */
  async stop(signal: NodeJS.Signals): Promise<{ code: number | null; pids: number[] }> {
    const { child, ended } = this.#process!;
    const pids = descendantsOf(child.pid!);
    child.kill(signal);
    await until("the demo's processes have exited", () => !pids.some(isAlive), 20_000);
    return { code: await ended, pids };
  }

  async close(): Promise<void> {
    await this.#process?.stop();
    rmSync(this.#dataDir, { recursive: true, force: true, maxRetries: 10 });
  }
}
