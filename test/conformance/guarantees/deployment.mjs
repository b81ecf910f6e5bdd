import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Transport } from '@nestjs/microservices';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { Bus } from 'trunkline';
import { TrunklineClient } from 'trunkline/transport';
import { CALL_TIMEOUT_MS, channelOf, contractOf, startService } from './service.mjs';

const PROGRAM = fileURLToPath(new URL('process.mjs', import.meta.url));
const WAIT_MS = 150_000;

export const isRequest = (pattern) => pattern === 'calls' || pattern === 'transport requests';

/** The instances of one service, a sender, and the history of what they did. */
export class Deployment {
  history = [];
  #release = Promise.withResolvers();
  #instances = [];
  #sender;
  #client;

  constructor(server, name, patterns) {
    Object.assign(this, { server, name, patterns });
  }

  async open() {
    const name = `${this.name}-sender`;
    const { createEngine } = this.server;
    this.#sender = await startService({ name, patterns: [], createEngine, record() {} });
    const options = { service: name, engine: createEngine(), timeoutMs: CALL_TIMEOUT_MS };
    this.#client = new TrunklineClient({
      ...options,
      replaces: Transport.RMQ,
      channelNames: { prefix: '' },
      redeliver: true,
    });
  }

  /** Starts an instance in this process. */
  async start(instance, settings = {}) {
    const { name, patterns, server } = this;
    const record = (entry) => this.history.push({ ...entry, instance });
    const released = this.#release.promise;
    const app = await startService({ ...settings, ...server, name, patterns, instance, record, released });
    let closing;
    return this.#add({ stop: () => (closing ??= app.close()) });
  }

  /** Starts an instance as a process, and resolves once it is ready or has crashed. `stop` kills it. */
  async spawn(instance) {
    const { name, patterns, server } = this;
    const settings = JSON.stringify({ name, patterns, instance, address: server.address });
    const child = spawn(process.execPath, [PROGRAM, settings], { stdio: ['pipe', 'pipe', 'inherit'] });
    const exited = once(child, 'close');
    createInterface({ input: child.stdout }).on('line', (line) => this.history.push({ ...JSON.parse(line), instance }));
    const spawned = this.#add({
      hasExited: () => (child.exitCode ?? child.signalCode) !== null,
      freeze: () => child.kill('SIGSTOP'),
      async stop() {
        child.kill('SIGKILL');
        await exited;
      },
    });
    await until(`${instance} starts`, () => spawned.hasExited() || this.has({ type: 'ready', instance }), WAIT_MS);
    if (child.exitCode !== null) throw new Error(`${instance} exited with ${child.exitCode}`);
    return spawned;
  }

  /** Sends the items in order on every pattern. It does not wait for replies, which go to the history. */
  async send(items, patterns = this.patterns) {
    const sendOne = async (pattern, item) => {
      const sending = this.#send(pattern, item);
      if (!isRequest(pattern)) return await sending;
      sending.then(
        (id) => this.history.push({ type: 'reply', pattern, id }),
        (error) => this.history.push({ type: 'rejection', pattern, id: item.id, text: error.message }),
      );
    };
    await Promise.all(patterns.flatMap((pattern) => items.map((item) => sendOne(pattern, item))));
  }

  find(wanted) {
    const fields = Object.entries(wanted);
    return this.history.filter((entry) => fields.every(([name, value]) => entry[name] === value));
  }

  has(wanted) {
    return this.find(wanted).length > 0;
  }

  /** Waits until the condition holds for every pattern. It gives up quietly, so that each pattern is judged alone. */
  async waitFor(condition, limitMs = WAIT_MS) {
    await until('a condition', () => this.patterns.every(condition), limitMs).catch(() => {});
  }

  started(items) {
    return this.waitFor((pattern) => items.every(({ id }) => this.has({ type: 'start', pattern, id })));
  }

  finished(items) {
    return this.waitFor((pattern) => items.every(({ id }) => this.isFinished(pattern, id)));
  }

  isFinished(pattern, id) {
    return (isRequest(pattern) ? ['reply', 'rejection'] : ['effect']).some((type) => this.has({ type, pattern, id }));
  }

  async deadLetters(pattern) {
    const group = `${channelOf(this.name, pattern)}.${pattern === 'jobs' ? 'workers' : this.name}`;
    const letters = await Array.fromAsync(this.#sender.get(Bus).deadLetters(group).list());
    return letters.map(({ value }) => JSON.parse(Buffer.from(value).toString()).id);
  }

  /** Leaves the history as it was before the close. */
  async close() {
    const { length } = this.history;
    this.#release.resolve();
    await Promise.all(this.#instances.map(({ stop }) => stop()));
    await Promise.all([this.#client?.close(), this.#sender?.close()]);
    this.history.length = length;
  }

  #add(instance) {
    this.#instances.push(instance);
    return instance;
  }

  #send(pattern, item) {
    const [bus, contract] = [this.#sender.get(Bus), contractOf(this.name, pattern)];
    const { key = item.id } = item;
    if (pattern === 'events') return bus.publish(contract, item, { key });
    if (pattern === 'jobs') return bus.enqueue(contract, item, { key });
    if (pattern === 'calls') return bus.request(contract, item);
    const sent = isRequest(pattern) ? this.#client.send(contract, item) : this.#client.emit(contract, item, { key });
    return lastValueFrom(sent, { defaultValue: undefined });
  }
}
