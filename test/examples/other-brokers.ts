// Starts the brokers that the migration guide moves away from.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { freePort, until } from '@trunkline/test-support';

export interface OtherBroker {
  readonly url: string;
  close(): Promise<void>;
}

/** The reason to skip tests that need this program, or undefined if it is on the PATH. */
export function whyNoProgram(name: string): string | undefined {
  const isInstalled = (process.env['PATH'] ?? '').split(delimiter).some((dir) => existsSync(join(dir, name)));
  return isInstalled ? undefined : `${name} is missing`;
}

export async function startNats(): Promise<OtherBroker> {
  const port = await freePort();
  const close = await startProgram('nats-server', ['--addr', '127.0.0.1', '--port', String(port)], /Server is ready/);
  return { url: `nats://127.0.0.1:${port}`, close };
}

export async function startRabbitMq(): Promise<OtherBroker> {
  const [port, distributionPort, mapperPort] = [await freePort(), await freePort(), await freePort()];
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-rabbitmq-'));
  writeFileSync(join(dir, 'plugins'), '[].');
  // Erlang would otherwise start a port mapper that outlives the broker.
  const stopMapper = await startProgram(
    'epmd',
    ['-d', '-address', '127.0.0.1', '-port', String(mapperPort)],
    /epmd running/,
  );
  const stop = await startProgram('rabbitmq-server', [], /Server startup complete/, {
    HOME: dir,
    ERL_EPMD_PORT: String(mapperPort),
    RABBITMQ_NODENAME: 'trunkline@localhost',
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_NODE_PORT: String(port),
    RABBITMQ_DIST_PORT: String(distributionPort),
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    RABBITMQ_MNESIA_BASE: dir,
    RABBITMQ_LOG_BASE: dir,
    RABBITMQ_LOGS: '-',
    RABBITMQ_ENABLED_PLUGINS_FILE: join(dir, 'plugins'),
  }).catch(async (reason: unknown) => {
    await stopMapper();
    throw reason;
  });
  const close = async (): Promise<void> => {
    await stop();
    await stopMapper();
    rmSync(dir, { recursive: true, force: true });
  };
  return { url: `amqp://127.0.0.1:${port}`, close };
}

/** Resolves, once the program has printed `ready`, with a function that kills it and its children. */
export async function startProgram(
  command: string,
  args: string[],
  ready: RegExp,
  env = {},
): Promise<() => Promise<void>> {
  const child = spawn(command, args, { env: { ...process.env, ...env }, detached: true });
  const exited = once(child, 'exit');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
  const stop = async (): Promise<void> => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGKILL');
    await exited;
  };
  await until(`${command} is ready`, () => ready.test(output) || child.exitCode !== null, 100_000).catch(() => {});
  if (ready.test(output)) return stop;
  await stop();
  throw new Error(`${command} did not start:\n${output}`);
}
