import { execFile, execFileSync, spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { until } from '@trunkline/test-support';

/** The PATH of the user's shell, without the directories that `npm run` puts before it. */
const SHELL_PATH = (process.env['PATH'] ?? '').split(delimiter).filter((dir) => !dir.includes('node_modules'));

export interface RunningProgram {
  /** Waits for output that matches. */
  printed(pattern: RegExp): Promise<RegExpExecArray>;
  output(): string;
  stop(): Promise<void>;
}

/** A user's project: a directory outside the checkout, with none of the checkout's environment. */
export class Project {
  readonly dir = mkdtempSync(join(tmpdir(), 'trunkline-package-'));
  readonly #env: NodeJS.ProcessEnv;
  readonly #running = new Set<RunningProgram>();

  constructor(env: NodeJS.ProcessEnv = {}) {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(npm_(?!config_(registry|userconfig|cache)$)|NODE_(OPTIONS|ENV)$|JEST_)/.test(name),
    );
    const path = [join(this.dir, 'node_modules/.bin'), dirname(process.execPath), ...SHELL_PATH];
    this.#env = {
      ...Object.fromEntries(inherited),
      PATH: path.join(delimiter),
      NO_COLOR: '1',
      TMPDIR: join(this.dir, '.tmp'), // Caches of test runners and compilers are removed with the project.
      npm_config_audit: 'false',
      npm_config_fund: 'false',
      npm_config_prefer_offline: 'true',
      ...env,
    };
    mkdirSync(join(this.dir, '.tmp'));
  }

  /** Resolves with stdout and stderr; rejects with them if the exit code is not 0. */
  run(command: string, ...args: string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      execFile(command, args, { cwd: this.dir, env: this.#env, maxBuffer: 1 << 26 }, (error, stdout, stderr) => {
        if (error === null) resolve(`${stdout}${stderr}`.trim());
        else reject(new Error(`${error.message}\n${stdout}`));
      }).stdin?.end();
    });
  }

  /** Runs a script as a file of the project, so that its extension selects the module system. */
  runScript(name: string, code: string, ...nodeFlags: string[]): Promise<string> {
    this.write(name, code);
    return this.run('node', ...nodeFlags, name);
  }

  start(command: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): RunningProgram {
    // It gets a process group, so that the signal also reaches what `npm start` has started.
    const child = spawn(command, args, { cwd: this.dir, env: { ...this.#env, ...env }, detached: true });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
    child.on('error', (error) => (output += error.message));
    const closed = new Promise((resolve) => child.once('close', resolve));
    const program: RunningProgram = {
      output: () => output,
      printed: async (pattern) => {
        await until(`${command} prints ${pattern}`, () => pattern.test(output) || child.exitCode !== null, 90_000);
        const match = pattern.exec(output);
        if (match === null) throw new Error(`${command} exited before it printed ${pattern}:\n${output}`);
        return match;
      },
      stop: async () => {
        if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
          process.kill(-child.pid, 'SIGTERM');
        await closed;
        this.#running.delete(program);
      },
    };
    this.#running.add(program);
    return program;
  }

  /** Copies the checkout's files, without those that Git ignores. */
  copyWorkingTree(): void {
    const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']);
    for (const path of String(listed).split('\0').filter(existsSync)) cpSync(path, join(this.dir, path));
  }

  has(path: string): boolean {
    return existsSync(join(this.dir, path));
  }

  read(path: string): string {
    return readFileSync(join(this.dir, path), 'utf8');
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.dir, path)), { recursive: true });
    writeFileSync(join(this.dir, path), text);
  }

  delete(path: string): void {
    rmSync(join(this.dir, path), { recursive: true, force: true });
  }

  /** Stops what still runs and removes the directory. */
  async close(): Promise<void> {
    await Promise.all([...this.#running].map((program) => program.stop()));
    this.delete('.');
  }
}

/** The result of `npm pack`, which the global setup has run. */
export function tarball(): string {
  const path = process.env['TRUNKLINE_TARBALL'];
  if (path === undefined) throw new Error('run these tests with "npm run test:package"');
  return path;
}
