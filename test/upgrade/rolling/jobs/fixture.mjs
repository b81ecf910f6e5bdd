import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach } from '@jest/globals';
import { freePort, startRedis } from '@trunkline/test-support';
import { Deployment, buildVersions } from '../deployment.mjs';

const SERVICE = fileURLToPath(new URL('service.mjs', import.meta.url));
const CLI = fileURLToPath(new URL('../../../../apps/cli/bin/trunkline.js', import.meta.url));

/** Gives each test of a `describe` block a deployment of the last release and the working tree, with one server. */
export class JobsFixture {
  deployment;
  #versions;
  #connection;
  #redis;
  #broker;
  #cluster;
  #oldJobStore;

  /** With `jobStore: false`, the processes of the release create their queues on the log-based store. */
  constructor({ jobStore = true } = {}) {
    this.#oldJobStore = jobStore;
    beforeAll(async () => {
      this.#versions = await buildVersions(SERVICE);
    });
    afterAll(() => this.#versions?.close());
    beforeEach(() => {
      this.deployment = new Deployment(this.#versions);
    });
    afterEach(async () => {
      await this.deployment.close();
      await this.#redis?.close();
      this.#redis = this.#broker = undefined;
    });
  }

  /** Starts Redis, or the released broker. */
  async startServer(engine, redisOptions) {
    if (engine === 'Redis') {
      this.#redis = await startRedis();
      this.#connection = { redisUrl: this.#redis.url, redisOptions };
    } else {
      const port = await freePort();
      this.#broker = { port, ...(await this.deployment.startBroker('old', 1, port)) };
      this.#connection = { brokers: [`127.0.0.1:${port}`] };
    }
  }

  async startCluster() {
    this.#cluster = await this.deployment.startCluster();
    this.#connection = { brokers: this.#cluster.brokers };
  }

  async upgradeNode(id) {
    await this.#cluster.stop(id);
    await this.#cluster.start('new', id);
  }

  /** Restarts the broker with the working tree, on the same data. Redis keeps running. */
  async upgradeServer(settings) {
    if (this.#broker === undefined) return;
    await this.restartBroker('new', { settings });
  }

  async restartBroker(version, { settings, signal } = {}) {
    const { port, stop } = this.#broker;
    await stop(signal);
    this.#broker = { port, ...(await this.deployment.startBroker(version, 1, port, settings)) };
  }

  /** Runs `queues migrate --to job-store` of the working tree for each name, and returns the outcomes. */
  async migrate(...names) {
    const server = this.#connection.redisUrl ?? this.#connection.brokers.join(',');
    const outcomes = [];
    for (const name of names) {
      const command = [CLI, 'queues', 'migrate', name, '--to', 'job-store', '--brokers', server, '--output', 'json'];
      outcomes.push(JSON.parse((await promisify(execFile)(process.execPath, command)).stdout).outcome);
    }
    return outcomes;
  }

  startSender(version, options = {}) {
    return this.#startService(version, 'sender', options);
  }

  startWorker(version, works, options = {}) {
    return this.#startService(version, 'worker', { works, ...options });
  }

  #startService(version, role, options) {
    const jobStore = version === 'new' || this.#oldJobStore;
    return this.deployment.startService(version, role, { ...this.#connection, jobStore, ...options });
  }

  /** The reported handler calls of one kind that have the given fields. */
  records(kind, fields = {}) {
    const expected = Object.entries({ kind, ...fields });
    return this.deployment.records.filter((record) => expected.every(([name, value]) => record[name] === value));
  }

  waitForRecord(kind, fields) {
    return this.deployment.waitFor(`${kind} ${JSON.stringify(fields)}`, () => this.records(kind, fields).length > 0);
  }

  /** Waits until `service` sees a job of a tracked queue in `state`, and returns its status. */
  async waitForState(service, queue, id, state) {
    let status;
    await this.deployment.waitFor(
      () => `the ${service.version} process to see ${id} as ${state}, not ${JSON.stringify(status)}`,
      async () => (status = await service.run('status', queue, id))?.state === state,
    );
    return status;
  }

  async waitUntilUp(services) {
    for (const { version, run } of services) {
      let health;
      await this.deployment.waitFor(
        () => `the ${version} process to be up: ${JSON.stringify(health)}`,
        async () => (health = await run('health')).status === 'up',
      );
    }
  }
}
