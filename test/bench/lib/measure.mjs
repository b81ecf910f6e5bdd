// Shared by all benchmarks: child processes, timing and statistics, and a description of the machine.
import { fork } from 'node:child_process';
import { readFileSync, readdirSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const ROLES = new URL('../roles/', import.meta.url);

/** How long to wait for a role's next message. */
const MESSAGE_TIMEOUT_MS = 120_000;

/** A child process that runs a script from `roles/` and reports back over IPC. */
export class Role {
  #messages = [];
  #waiters = [];
  #exited;
  #file;
  /** Kills the child if the benchmark exits on an error or a signal. */
  #cleanUpOnExit = () => this.child.kill('SIGKILL');

  constructor(file, args = {}, execArgv = []) {
    this.#file = file;
    this.child = fork(fileURLToPath(new URL(file, ROLES)), [JSON.stringify(args)], {
      execArgv,
      serialization: 'advanced',
    });
    this.child.on('message', (message) => {
      const next = this.#waiters.shift();
      if (next) next.resolve(message);
      else this.#messages.push(message);
    });
    process.once('exit', this.#cleanUpOnExit);
    this.#exited = new Promise((resolve) => this.child.once('exit', resolve));
    void this.#exited.then((code) => {
      process.off('exit', this.#cleanUpOnExit);
      for (const { reject } of this.#waiters.splice(0)) reject(new Error(`${file} exited with code ${code}`));
    });
  }

  get pid() {
    return this.child.pid;
  }

  /** Resolves with the child's next message. */
  next(timeoutMs = MESSAGE_TIMEOUT_MS) {
    if (this.#messages.length > 0) return Promise.resolve(this.#messages.shift());
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`${this.#file} sent no message within ${timeoutMs} ms`)),
        timeoutMs,
      );
      const settled = (settle) => (value) => {
        clearTimeout(timer);
        settle(value);
      };
      this.#waiters.push({ resolve: settled(resolve), reject: settled(reject) });
    });
  }

  /** Sends the child a message and waits for its reply. */
  request(message, timeoutMs) {
    this.child.send(message);
    return this.next(timeoutMs);
  }

  async stop(signal = 'SIGKILL') {
    this.child.kill(signal);
    await this.#exited;
  }
}

/** Runs a role until its first message, and returns that message. */
export async function runRole(file, args) {
  const role = new Role(file, args);
  try {
    return await role.next();
  } finally {
    await role.stop();
  }
}

/** For use inside a role: its arguments, and a way to send a message to the parent. */
export const args = () => JSON.parse(process.argv[2] ?? '{}');
export const sendToParent = (message) => process.send(message);

export const nowMs = () => performance.now();
/** A time that the processes of one machine can compare. */
export const sharedNowMs = () => Number(process.hrtime.bigint()) / 1e6;

export function median(values) {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
}

/** Percentiles of the given times, which are in µs. */
export function latencies(times) {
  const sorted = Float64Array.from(times).sort();
  const at = (fraction) => sorted[Math.min(sorted.length - 1, Math.floor(fraction * sorted.length))];
  return { p50: at(0.5), p99: at(0.99), count: sorted.length };
}

/**
 * Calls `operation(index)` `count` times, `inFlight` at a time, but starts no call after `maxMs`. Returns the latencies
 * in µs and the rate.
 */
export async function timeOperations(count, inFlight, operation, maxMs = Infinity) {
  const times = new Float64Array(count);
  let next = 0;
  const startedMs = nowMs();
  const worker = async () => {
    while (next < count) {
      const sentMs = nowMs();
      if (sentMs - startedMs > maxMs) return;
      const index = next++;
      await operation(index);
      times[index] = (nowMs() - sentMs) * 1e3;
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
  return { ...latencies(times.subarray(0, next)), perSecond: (next / (nowMs() - startedMs)) * 1e3 };
}

/** Calls `operation(index)` `count` times at a steady rate, without waiting for earlier calls. Returns the results. */
export async function pace(count, perSecond, operation) {
  const pending = [];
  const startedMs = nowMs();
  for (let index = 0; index < count; index++) {
    await sleep(Math.max(0, startedMs + (index / perSecond) * 1e3 - nowMs()));
    pending.push(operation(index));
  }
  return Promise.all(pending);
}

/** The latencies in µs of `count` calls of `operation` at a steady rate. */
async function timePaced(count, perSecond, operation) {
  const times = await pace(count, perSecond, async () => {
    const sentMs = nowMs();
    await operation();
    return (nowMs() - sentMs) * 1e3;
  });
  return latencies(times);
}

/**
 * For use inside a role: reports 'up', then times `operation` under each load from the parent. A load is
 * `{ count, inFlight, maxMs }`, or `{ count, perSecond }` for a steady rate.
 */
export function timeOnRequest(operation) {
  process.on('message', async ({ count, inFlight, maxMs, perSecond }) => {
    if (perSecond === undefined) sendToParent(await timeOperations(count, inFlight, operation, maxMs));
    else sendToParent(await timePaced(count, perSecond, operation));
  });
  sendToParent('up');
}

/** A size of a load, multiplied by `--scale`. */
export const scaled = (size, { scale }, min = 1) => Math.max(min, Math.round(size * scale));

/** @type {(pid: number, field: string) => number} */
function statusMb(pid, field) {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)[1]) / 1024;
}

/** The resident memory of a process, in MB. */
export const residentMb = (pid) => statusMb(pid, 'VmRSS');

/** The highest resident memory that a process has had, in MB. */
export const peakResidentMb = (pid) => statusMb(pid, 'VmHWM');

/** The CPU time that a process has used, in µs. */
export function cpuUs(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return (Number(fields[11]) + Number(fields[12])) * 1e4;
}

/** The CPU time of a process's current threads, in µs. `cpuUs` includes ended threads, but counts in steps of 10 ms. */
export function threadCpuUs(pid) {
  const nanoseconds = (thread) => parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanoseconds(thread), 0) / 1e3;
}

export function machine() {
  return {
    cpu: cpus()[0]?.model ?? 'unknown',
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 2 ** 30),
    node: process.version,
    platform: `${process.platform} ${process.arch}`,
    at: new Date().toISOString(),
  };
}

/** More than the number of messages that are ever in flight. */
const RING_SIZE = 4_096;

/**
 * Promises for the delivery of numbered messages. A ring is used because a Map would cost more than the code being
 * measured; see libs/kernel/src/in-flight.ts.
 */
export class Arrivals {
  #waiting = Array.from({ length: RING_SIZE });

  waitFor(id) {
    return new Promise((resolve) => (this.#waiting[id % RING_SIZE] = resolve));
  }

  markArrived(id) {
    this.#waiting[id % RING_SIZE]?.();
    this.#waiting[id % RING_SIZE] = undefined;
  }
}
