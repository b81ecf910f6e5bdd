// The worker threads that run seeds.
import { Worker } from 'node:worker_threads';

/** The limit is on CPU time, because elapsed time means little on a busy machine. A typical run takes a second. */
const RUN_CPU_S_MAX = 300;
const CHECK_INTERVAL_MS = 20_000;
/** A run whose thread uses no CPU for this many checks in a row is considered deadlocked. */
const IDLE_CHECKS_MAX = 15;

/** One worker thread. It is replaced after a run that crashed it. */
export class SimWorkerThread {
  #worker;
  /** Receives the result of the current run. */
  #onResult = () => {};

  constructor(path) {
    this.path = path;
  }

  /** Resolves with the result of the run. A crash or a hang of the thread is reported as a violation. */
  run(job) {
    this.#worker ??= this.#spawn();
    return new Promise((resolve) => {
      const watchdog = this.#watch();
      this.#onResult = (result) => {
        clearInterval(watchdog);
        resolve(result);
      };
      this.#worker.postMessage({ trace: false, ...job });
    });
  }

  async close() {
    await this.#worker?.terminate();
  }

  #spawn() {
    const worker = new Worker(this.path);
    worker.on('message', (result) => this.#onResult(result));
    worker.on('error', (reason) => this.#abort(`uncaught error: ${reason?.stack ?? reason}`));
    return worker;
  }

  /** Aborts a run that does not finish. */
  #watch() {
    const worker = this.#worker;
    let firstUs;
    let lastUs;
    let idle = 0;
    return setInterval(async () => {
      const { user, system } = await worker.cpuUsage().catch(() => ({ user: 0, system: 0 })); // The thread has exited.
      const nowUs = user + system;
      firstUs ??= nowUs;
      idle = nowUs === lastUs ? idle + 1 : 0;
      lastUs = nowUs;
      if (worker !== this.#worker) return;
      if (nowUs - firstUs > RUN_CPU_S_MAX * 1e6)
        this.#abort(`the run did not finish within ${RUN_CPU_S_MAX} s of CPU time`);
      else if (idle === IDLE_CHECKS_MAX) this.#abort('the run is deadlocked: its thread is idle');
    }, CHECK_INTERVAL_MS);
  }

  #abort(violation) {
    void this.#worker?.terminate();
    this.#worker = undefined;
    this.#onResult({ violations: [violation], hash: '', events: 0, virtualMs: 0, acknowledged: 0, lines: [] });
  }
}

/** Runs the `jobs` of an iterator on `count` threads, and calls `onResult(job, result, tookMs)` after each. */
export async function runAll(path, count, jobs, onResult) {
  const run = async () => {
    const thread = new SimWorkerThread(path);
    for (let next = jobs.next(); !next.done; next = jobs.next()) {
      const job = next.value;
      const startMs = performance.now();
      const result = await thread.run(job);
      onResult(job, result, performance.now() - startMs);
    }
    await thread.close();
  };
  await Promise.all(Array.from({ length: count }, run));
}
