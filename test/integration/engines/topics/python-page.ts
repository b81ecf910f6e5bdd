import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

const blocks = readFileSync('docs/other-languages.md', 'utf8').matchAll(/^```python\n(.*?)^```/gms);
const PAGE = Array.from(blocks, ([, code]) => code).join('\n');
/** SIGTERM raises `SystemExit`, so that a consumer leaves its group. */
const HELPERS = `
import signal, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
def report(value):
    print(json.dumps(value), flush=True)
`;

/** A Python process that runs the code of docs/other-languages.md, and then `script`. */
export class PythonPage {
  /** The values that the script has passed to `report`. */
  readonly reported: unknown[] = [];
  readonly #child;
  readonly #closed: Promise<unknown[]>;
  #stderr = '';

  constructor(bootstrap: string, script: string) {
    const env = { ...process.env, BROKERS: bootstrap };
    this.#child = spawn('/usr/bin/python3', ['-c', PAGE + HELPERS + script], { env });
    this.#closed = once(this.#child, 'close');
    this.#child.stderr.on('data', (text) => (this.#stderr += text));
    createInterface({ input: this.#child.stdout }).on('line', (line) => this.reported.push(JSON.parse(line)));
  }

  /** Waits for the exit, and returns what was reported. */
  async finished(): Promise<unknown[]> {
    const [code] = await this.#closed;
    if (code !== 0) throw new Error(`Python exited with ${String(code)}: ${this.#stderr}`);
    return this.reported;
  }

  stop(): Promise<unknown[]> {
    this.#child.kill('SIGTERM');
    return this.finished();
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }
}
