import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { BROKER_BIN, NodeProcesses, THREE_REPLICAS, votersOf } from '../../node-processes.js';
import type { Nodes } from '../nodes.js';
import { Network } from './network.js';
import { until } from './support.js';
import { requestFrom } from './wire.js';
import { ApiVersions } from '@trunkline/kafka-protocol';

export const CLIENT_PORT = 9092;
const CONTROLLER_PORT = 9093;
const CLUSTER_ID = 'RealNodesRealNodesReaA';
const START_TIMEOUT_MS = 180_000;

export interface NetworkedNodesOptions {
  /** The folder of Apache Kafka's jars, to run it instead of Trunkline. */
  readonly kafkaJars?: string | undefined;
  /** Whether the controllers use the client listener, which only Trunkline allows. */
  readonly sharedPort?: boolean;
  /** The nodes' data directories. Default: temporary ones. */
  readonly dataDirs?: readonly string[];
  readonly settings?: Readonly<Record<string, string>>;
}

/** Three combined brokers and controllers, each in its own network namespace. All timeouts have their defaults. */
export class NetworkedNodes extends NodeProcesses implements Nodes {
  readonly name: string;
  readonly ids = [1, 2, 3];
  readonly network = new Network(this.ids);
  readonly controllerPort: number;

  private constructor(private readonly options: NetworkedNodesOptions) {
    super(process.env['TRUNKLINE_ISOLATED_DIR']);
    this.name = options.kafkaJars === undefined ? 'Trunkline' : 'Apache Kafka';
    this.controllerPort = options.sharedPort === true ? CLIENT_PORT : CONTROLLER_PORT;
  }

  static async start(options: NetworkedNodesOptions = {}): Promise<NetworkedNodes> {
    const nodes = new NetworkedNodes(options);
    try {
      await Promise.all(nodes.ids.map((id) => nodes.#format(id)));
      await Promise.all(nodes.ids.map((id) => nodes.start(id)));
    } catch (reason) {
      await nodes.close();
      throw reason;
    }
    return nodes;
  }

  get bootstrap(): string {
    return this.ids.map((id) => `${this.network.address(id)}:${CLIENT_PORT}`).join(',');
  }

  override dataDir(id: number): string {
    return this.options.dataDirs?.[id - 1] ?? super.dataDir(id);
  }

  /** Resolves when the node responds to clients. */
  async start(id: number): Promise<void> {
    const command = [...this.#program('kafka.Kafka', 'start'), this.#config(id)];
    const { child } = this.spawn(id, this.network.commandOn(id, command));
    const address = { host: this.network.address(id), port: CLIENT_PORT };
    const hasSettled = async (): Promise<unknown> => child.exitCode ?? requestFrom(address, ApiVersions, 0, {});
    await until(`node ${id} has started`, hasSettled, START_TIMEOUT_MS);
    if (child.exitCode !== null) throw new Error(`node ${id} exited with code ${child.exitCode}:\n${this.log(id)}`);
    this.running.add(id);
  }

  override async close(): Promise<void> {
    await super.close();
    this.network.close();
  }

  async #format(id: number): Promise<void> {
    const lines = Object.entries(this.#settings(id)).map(([key, value]) => `${key}=${value}\n`);
    writeFileSync(this.#config(id), lines.join(''));
    const [file, ...args] = this.#program('kafka.tools.StorageTool', 'format');
    const options =
      this.options.kafkaJars === undefined
        ? ['--data-dir', this.dataDir(id), '--cluster-id', CLUSTER_ID, '--node-id', String(id)]
        : ['format', '-t', CLUSTER_ID, '-c', this.#config(id)];
    await promisify(execFile)(file!, [...args, ...options]);
  }

  #program(kafkaClass: string, trunklineCommand: string): string[] {
    const { kafkaJars } = this.options;
    if (kafkaJars === undefined) return [process.execPath, BROKER_BIN, trunklineCommand];
    // Three optimising compilers would occupy a small machine for minutes, and so lengthen Kafka's stalls.
    const java = ['java', '-Xmx512M', '-XX:TieredStopAtLevel=1', '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'];
    return [...java, '-cp', join(kafkaJars, '*'), kafkaClass];
  }

  #config(id: number): string {
    return join(this.dir, `${id}.properties`);
  }

  #settings(id: number): Record<string, string> {
    const { network, controllerPort, options } = this;
    const clients = `PLAINTEXT://${network.address(id)}:${CLIENT_PORT}`;
    const isShared = controllerPort === CLIENT_PORT;
    return {
      'node.id': String(id),
      'process.roles': 'broker,controller',
      listeners: isShared ? clients : `${clients},CONTROLLER://${network.address(id)}:${controllerPort}`,
      'controller.listener.names': isShared ? 'PLAINTEXT' : 'CONTROLLER',
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
      'controller.quorum.voters': votersOf(this.ids, (one) => `${network.address(one)}:${controllerPort}`),
      'log.dirs': this.dataDir(id),
      ...THREE_REPLICAS,
      ...(options.kafkaJars === undefined && { 'http.listener': 'off' }),
      ...options.settings,
    };
  }
}
