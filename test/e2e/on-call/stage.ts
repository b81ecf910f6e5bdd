import 'reflect-metadata';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Type } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { silentLogger } from '@trunkline/kernel';
import { Bus, TrunklineModule } from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { Registry } from 'prom-client';
import type { Overview } from '../../../libs/console/src/overview/api-types.js';
import { type Server, startServer } from '../../integration/health/servers.js';
import { CommandLine } from '../command.js';
import { type Prometheus, startPrometheus } from './prometheus.js';

const INSTANCES_MAX = 20;
const TOKEN = 'on-call-token-0123456789';

export type Engine = 'redis' | 'broker';
/** What a Prometheus scrapes. */
export type View = 'both' | 'console' | 'services';

type Contracts = Parameters<typeof TrunklineModule.forFeature>[0];

interface StartOptions {
  readonly declared?: Contracts;
  readonly announcements?: false;
}

export interface Instance {
  readonly bus: Bus;
  stop(): Promise<void>;
}

/** One server with Nest services, `trunkline console` in its own process, and a Prometheus for each view. */
export class Stage {
  server!: Server;
  prometheus!: Record<View, Prometheus>;
  metricsUrl!: string;
  /** The service `shop`, which sends everything. */
  shop!: Bus;
  isMonitored = false;
  #origin!: string;
  /** The index is the path of the instance's metrics. A stopped instance does not respond. */
  readonly #registries: (Registry | undefined)[] = [];
  readonly #cleanups: (() => unknown)[] = [];
  readonly #closed = new AbortController();
  /** For a handler to hang on. It resolves when the stage closes. */
  readonly never = once(this.#closed.signal, 'abort').then(() => {});

  constructor(readonly engine: Engine) {}

  /** As the CLI takes it. */
  get address(): string {
    return `${this.engine === 'redis' ? 'redis://' : ''}${this.server.address}`;
  }

  readonly defer = (cleanup: () => unknown): void => void this.#cleanups.push(cleanup);

  async open(declared: Contracts): Promise<void> {
    this.server = await startServer(this.engine);
    this.defer(() => this.server.close());
    if (this.engine === 'redis') this.server.cli('config', 'set', 'appendfsync', 'everysec');
    this.shop = (await this.start('shop', [], { declared })).bus;
  }

  async start(service: string, providers: Type[], { declared = [], ...options }: StartOptions = {}): Promise<Instance> {
    const metrics = new Registry();
    const root = TrunklineModule.forRoot({
      service,
      engine: this.server.engine(this.engine === 'redis' ? { durability: 'everysec' } : {}),
      logger: silentLogger,
      metrics,
      ...options,
    });
    const imports = [root, TrunklineModule.forFeature(declared)];
    const app = await (await Test.createTestingModule({ imports, providers }).compile()).init();
    const at = this.#registries.push(metrics) - 1;
    if (at >= INSTANCES_MAX) throw new Error('Prometheus does not scrape that many instances');
    let stopped: Promise<void> | undefined;
    const stop = () => (stopped ??= app.close().then(() => (this.#registries[at] = undefined)));
    this.defer(stop);
    return { bus: app.get(Bus), stop };
  }

  /** Sends from the start of the monitoring until the stage closes, and ignores the errors. */
  repeat(intervalMs: number, send: () => Promise<unknown>): void {
    const timer = setInterval(() => void (this.isMonitored && send().catch(() => {})), intervalMs);
    void this.never.then(() => clearInterval(timer));
  }

  async startMonitoring(): Promise<void> {
    await this.startConsole();
    const http = createServer(({ url = '' }, response) => {
      const registry = this.#registries[Number(url.slice(1))];
      if (registry === undefined) response.writeHead(503).end();
      else void registry.metrics().then((text) => response.setHeader('content-type', registry.contentType).end(text));
    });
    await once(http.listen(0, '127.0.0.1'), 'listening');
    this.defer(() => http.close().closeAllConnections());
    const address = `127.0.0.1:${(http.address() as AddressInfo).port}`;
    const services = Array.from({ length: INSTANCES_MAX }, (_, at) => ({ address, path: `/${at}` }));
    const console = { address: new URL(this.metricsUrl).host, path: '/metrics' };
    const start = async (...targets: typeof services) => {
      const prometheus = await startPrometheus(targets);
      this.defer(() => prometheus.close());
      return prometheus;
    };
    const both = await start(console, ...services);
    this.prometheus = { both, console: await start(console), services: await start(...services) };
    this.isMonitored = true;
  }

  /** The metrics of the console and of each running instance. */
  scrape(): Promise<string[]> {
    const services = this.#registries.map(async (registry) => (await registry?.metrics()) ?? '');
    return Promise.all([fetch(this.metricsUrl).then((response) => response.text()), ...services]);
  }

  async api(path: string): Promise<string> {
    const response = await fetch(`${this.#origin}/api/${path}`, { headers: { authorization: `Bearer ${TOKEN}` } });
    return await response.text();
  }

  async overview(): Promise<Overview> {
    return JSON.parse(await this.api('overview'));
  }

  async close(): Promise<void> {
    this.#closed.abort();
    const [closeServer, ...others] = this.#cleanups;
    await Promise.allSettled(others.toReversed().map(async (cleanup) => await cleanup()));
    await closeServer?.();
  }

  async startConsole(): Promise<void> {
    const cli = new CommandLine(() => ({ TRUNKLINE_BROKERS: this.address, TRUNKLINE_CONSOLE_TOKEN: TOKEN }));
    let [output, child] = ['', undefined as ChildProcess | undefined];
    const ended = cli.run(['console', '--port', '0', '--metrics-port', '0', '--output', 'json'], {
      onStart: (started) => (child = started),
      heard: (stdout) => (output = stdout),
    });
    this.defer(() => (child?.kill('SIGKILL'), ended));
    const { url, metricsUrl } = await until('the console is ready', () => JSON.parse(output), 60_000);
    [this.#origin, this.metricsUrl] = [new URL(url).origin, metricsUrl];
  }
}
