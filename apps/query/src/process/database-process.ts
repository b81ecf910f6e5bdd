import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { Logger, type OnApplicationShutdown } from '@nestjs/common';
import type { QueryConfig } from '../config.js';
import type { RunningQuery, TableInfo } from '../data/database.js';
import { QueryError } from '../data/query-error.js';
import { type Command, OPEN_ID, type Reply } from './messages.js';

/**
 * The child process's compiled entry point. The path goes through `dist`, so that it also works when the specs run this
 * file from `src`.
 */
const PROGRAM = new URL('../../dist/process/database-main.js', import.meta.url);
/**
 * The size of the child's thread pool. Each running query needs a thread, so this exceeds the number of calls, streams
 * and jobs that the service runs at once.
 */
const POOL_THREADS = 64;

/** A running query whose rows are JSON arrays. */
export type JsonQuery = RunningQuery<string>;

/**
 * Runs the `QueryDatabase` in a child process.
 *
 * A running query occupies a thread of Node's pool, which has four unless the process was started with more. In the
 * service's own process, four slow queries would block every other query, and the embedded broker's disk writes.
 */
export class DatabaseProcess implements OnApplicationShutdown {
  tables: readonly TableInfo[] = [];
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #lastId = OPEN_ID;
  #isClosing = false;

  private constructor() {
    this.#child = fork(PROGRAM, {
      env: { ...process.env, UV_THREADPOOL_SIZE: String(POOL_THREADS) },
      execArgv: [],
      serialization: 'advanced',
    });
    this.#child.on('message', (reply: Reply) => this.#waiting.get(reply.id)?.(reply));
    this.#child.once('exit', (code, signal) => {
      if (this.#isClosing) return;
      // The service cannot work without its database process, so it exits too. Other workers, or this one after a
      // restart, run the interrupted jobs.
      Logger.fatal(`the database process exited with ${signal ?? code}; if memory ran out, lower QUERY_MEMORY_MAX`);
      process.exit(1);
    });
  }

  /** Resolves once the files are imported. */
  static async start(config: QueryConfig): Promise<DatabaseProcess> {
    const database = new DatabaseProcess();
    try {
      const { tables, warnings } = await database.#request<{ tables: TableInfo[]; warnings: string[] }>(
        OPEN_ID,
        config,
      );
      for (const warning of warnings) Logger.warn(warning);
      for (const { error } of tables) if (error !== undefined) Logger.warn(error, 'QUERY_FILES');
      database.tables = tables;
      return database;
    } catch (reason) {
      await database.onApplicationShutdown();
      throw reason;
    }
  }

  /** Works like `QueryDatabase.query`. */
  async query(sql: string, signal: AbortSignal, timeoutMs: number): Promise<JsonQuery> {
    const id = ++this.#lastId;
    const abort = (): void => this.#send({ id, type: 'abort' });
    const close = (): void => {
      signal.removeEventListener('abort', abort);
      this.#send({ id, type: 'close' });
    };
    try {
      const started = this.#request<Omit<JsonQuery, 'rows'>>(id, { id, type: 'start', sql, timeoutMs });
      signal.addEventListener('abort', abort);
      if (signal.aborted) abort();
      const heading = await started;
      const rows = this.#rows(id, close);
      await rows.next();
      return { ...heading, rows };
    } catch (reason) {
      close();
      throw reason;
    }
  }

  async onApplicationShutdown(): Promise<void> {
    this.#isClosing = true;
    if (!this.#child.connected) return;
    this.#child.disconnect();
    await once(this.#child, 'exit');
  }

  async *#rows(id: number, close: () => void): JsonQuery['rows'] {
    try {
      // `query` consumes this empty batch to start the generator. Otherwise `return()` would skip the `finally` block.
      yield [];
      for (;;) {
        const rows = await this.#request<string[] | undefined>(id, { id, type: 'next' });
        if (rows === undefined) return;
        yield rows;
      }
    } finally {
      close();
    }
  }

  async #request<Value>(id: number, message: Command | QueryConfig): Promise<Value> {
    const { value, error } = await new Promise<Reply>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#send(message);
    });
    this.#waiting.delete(id);
    if (error === undefined) return value as Value;
    throw error.code === undefined ? new Error(error.message) : new QueryError(error.code, error.message);
  }

  #send(message: Command | QueryConfig): void {
    // Sending fails only if the child has exited, which the `exit` listener handles.
    this.#child.send(message, () => {});
  }
}
