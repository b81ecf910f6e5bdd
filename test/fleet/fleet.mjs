import { once } from 'node:events';
import { Role } from '../bench/lib/measure.mjs';
import { waitForNone, withDeadline } from './wait.mjs';
import { SERVICES } from './workloads/index.mjs';

/** The usual number of processes of each service. */
export const INSTANCES = 2;

/** One process of a service. Its signals and its exit go to the day's log. */
class Instance {
  isRunning = true;
  #role;
  #log;
  #exited;
  #responses = [];

  constructor(program, settings, log) {
    this.name = settings.name;
    this.service = settings.service;
    this.#log = log;
    this.#role = new Role(program, settings);
    this.#role.child.on('message', (response) => this.#responses[response.id]?.(response));
    this.#exited = once(this.#role.child, 'exit').then(([code, signal]) => {
      this.isRunning = false;
      log.write('exit', { instance: this.name, status: signal ?? code });
      return { error: `exited with ${signal ?? code}` };
    });
  }

  ready() {
    return this.#role.next().catch(({ message }) => {
      throw new Error(`${this.name} did not start: ${message}`);
    });
  }

  /** Runs a command of service/app.mjs. */
  async run(command, ...args) {
    const { promise, resolve } = Promise.withResolvers();
    const id = this.#responses.push(resolve) - 1;
    this.#role.child.send({ id, command, args }, (error) => error && resolve({ error: error.message }));
    const { result, error } = await Promise.race([promise, this.#exited]);
    if (error !== undefined) throw new Error(`${this.name}: ${error}`);
    return result;
  }

  signal(signal) {
    this.#log.write('signal', { instance: this.name, signal });
    this.#role.child.kill(signal);
  }

  stop() {
    this.signal('SIGTERM');
    return withDeadline(() => `${this.name} to exit after SIGTERM`, this.#exited);
  }

  kill() {
    this.signal('SIGKILL');
    return this.#exited;
  }
}

/** The processes of all services. */
export class Fleet {
  #instances = [];
  #program;
  #settings;
  #log;

  constructor(program, settings, log) {
    this.#program = program;
    this.#settings = settings;
    this.#log = log;
  }

  get running() {
    return this.#instances.filter(({ isRunning }) => isRunning);
  }

  async start(service) {
    const name = `${service}-${this.#instances.length + 1}`;
    const instance = new Instance(this.#program, { ...this.#settings, service, name }, this.#log);
    this.#instances.push(instance);
    await instance.ready();
    return instance;
  }

  /** Calls `action(service, instances)` concurrently for the services that have handlers, and waits for every call. */
  async forEachService(action) {
    const instances = Map.groupBy(this.running, ({ service }) => service);
    const actions = SERVICES.map((service) => action(service, instances.get(service)));
    await Promise.allSettled(actions);
    await Promise.all(actions);
  }

  waitUntilUp() {
    return waitForNone('every process to be up', async () => {
      const reports = this.running.map(async (one) => ({ instance: one.name, ...(await one.run('health')) }));
      return (await Promise.all(reports)).filter(({ status }) => status !== 'up');
    });
  }
}
