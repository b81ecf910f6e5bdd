import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const PROGRAM = fileURLToPath(new URL('./programs/KafkaTools.java', import.meta.url));
const TOOLS = {
  'kafka-cluster': 'org.apache.kafka.tools.ClusterTool',
  'kafka-configs': 'kafka.admin.ConfigCommand',
  'kafka-console-consumer': 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  'kafka-features': 'org.apache.kafka.tools.FeatureCommand',
  'kafka-leader-election': 'org.apache.kafka.tools.LeaderElectionCommand',
  'kafka-metadata-quorum': 'org.apache.kafka.tools.MetadataQuorumCommand',
  'kafka-reassign-partitions': 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  'kafka-topics': 'org.apache.kafka.tools.TopicCommand',
  'kafka-transactions': 'org.apache.kafka.tools.TransactionsCommand',
} as const;

/** Runs Apache Kafka's command-line tools in a single JVM. */
export class KafkaTools {
  readonly #java: ChildProcess;
  readonly #outputs: AsyncIterator<string>;

  constructor(
    jars: string,
    private readonly bootstrap: string,
  ) {
    const java = [
      '-Xmx256M',
      '-XX:TieredStopAtLevel=1',
      '-XX:+UseSerialGC',
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=off',
    ];
    const { NODE_OPTIONS: _ours, ...env } = process.env;
    this.#java = spawn('java', [...java, '-cp', `${jars}/*`, PROGRAM], { stdio: ['pipe', 'pipe', 'inherit'], env });
    this.#outputs = createInterface({ input: this.#java.stdout! })[Symbol.asyncIterator]();
  }

  /** Runs a command such as `kafka-topics --list` and returns its stdout and stderr. Run one command at a time. */
  async run(line: string): Promise<string> {
    const [name = '', ...args] = line.split(' ');
    const tool = TOOLS[name as keyof typeof TOOLS];
    if (tool === undefined) throw new Error(`unknown tool ${name}; expected one of ${Object.keys(TOOLS).join(', ')}`);
    const bootstrap = ['--bootstrap-server', this.bootstrap];
    const words = name === 'kafka-cluster' ? [args[0], ...bootstrap, ...args.slice(1)] : [...bootstrap, ...args];
    this.#java.stdin!.write(`${[tool, ...words].join('\t')}\n`);
    const { value, done } = await this.#outputs.next();
    if (done === true) throw new Error(`the JVM exited while running ${line}`);
    return Buffer.from(value.split(' ')[1] ?? '', 'base64').toString();
  }

  async close(): Promise<void> {
    const ended = new Promise((resolve) => this.#java.once('close', resolve));
    this.#java.kill('SIGKILL');
    await ended;
  }
}
