// Starts a RabbitMQ node without plugins that shares nothing with the machine's own.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeMissing, extendPath, isMissing } from '../../../scripts/checks/programs.mjs';
import { freePort, serve, tempDirectory } from './servers.mjs';

const PROGRAM = 'rabbitmq-server';
/** Its start takes minutes on a busy machine. */
const READY_TIMEOUT_MS = 300_000;

/** @type {() => string | undefined} */
export function whyNoRabbitMq() {
  extendPath();
  return isMissing(PROGRAM) ? describeMissing(PROGRAM) : undefined;
}

/** @type {() => Promise<{ port: number, pid: number, stop(): Promise<void> }>} */
export async function startRabbitMq() {
  extendPath();
  const [port, distributionPort, mapperPort] = [await freePort(), await freePort(), await freePort()];
  // Erlang would otherwise start a port mapper that outlives the node.
  const mapperArguments = ['-address', '127.0.0.1', '-port', String(mapperPort)];
  const mapper = await serve('epmd', mapperArguments, mapperPort, tempDirectory('epmd'));
  const dir = tempDirectory('rabbitmq');
  writeFileSync(join(dir, 'plugins'), '[].');
  const env = {
    ...process.env,
    HOME: dir,
    ERL_EPMD_PORT: mapperPort,
    // The script then replaces itself with the node, so that the process to measure and to stop is the child.
    RUNNING_UNDER_SYSTEMD: 'true',
    RABBITMQ_NODENAME: 'bench@localhost',
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_NODE_PORT: port,
    RABBITMQ_DIST_PORT: distributionPort,
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    RABBITMQ_MNESIA_BASE: dir,
    RABBITMQ_LOG_BASE: dir,
    RABBITMQ_ENABLED_PLUGINS_FILE: join(dir, 'plugins'),
  };
  const node = await serve(PROGRAM, [], port, dir, { env, cwd: dir, readyTimeoutMs: READY_TIMEOUT_MS });
  return { port, pid: node.pid, stop: () => node.kill().then(() => mapper.kill()) };
}
