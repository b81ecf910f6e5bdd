import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runProgram } from '../data/program.mjs';
import { waitFor } from '../wait.mjs';

/** The broker has no table of routes, so these paths are requested from a running one. */
const BROKER_PATHS = ['/health/live', '/health/ready', '/metrics'];

/** The routes of each HTTP server, as `METHOD /path`. Parameters lose their names, which clients never see. */
export async function routesOf(tree, broker) {
  const consoleScript = await tree.bundle(fileURLToPath(new URL('print-console-routes.mjs', import.meta.url)));
  const servers = {
    broker: await brokerRoutes(broker),
    console: await runProgram(consoleScript, {}),
    email: controllerRoutes(join(tree.root, 'apps/email/src')),
    query: controllerRoutes(join(tree.root, 'apps/query/src')),
  };
  const normalize = (routes) => routes.map((route) => route.replaceAll(/:\w+/g, ':')).sort();
  return Object.fromEntries(Object.entries(servers).map(([name, routes]) => [`HTTP ${name}`, normalize(routes)]));
}

async function unusedPort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

async function brokerRoutes(script) {
  const directory = mkdtempSync(join(tmpdir(), 'trunkline-routes-'));
  const address = `127.0.0.1:${await unusedPort()}`;
  const args = ['start', '--listeners=PLAINTEXT://127.0.0.1:0', `--data-dir=${directory}`, `--http=${address}`];
  const child = spawn(process.execPath, [script, ...args]);
  const exited = once(child, 'exit');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  try {
    await waitFor(
      () => `the broker to start: ${output}`,
      () => /^ready /m.test(output),
    );
    const responses = await Promise.all(BROKER_PATHS.map((path) => fetch(`http://${address}${path}`)));
    return BROKER_PATHS.filter((_, index) => responses[index].status !== 404).map((path) => `GET ${path}`);
  } finally {
    child.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The routes that the Nest controllers of a sample app declare. */
function controllerRoutes(directory) {
  const files = readdirSync(directory, { recursive: true }).filter((name) => name.endsWith('.controller.ts'));
  return files.flatMap((name) => {
    const source = readFileSync(join(directory, name), 'utf8');
    const [, prefix = ''] = /@Controller\((?:'(.*?)')?\)/.exec(source);
    const handlers = [...source.matchAll(/@(Get|Post|Put|Patch|Delete|Sse)\((?:'(.*?)')?\)/g)];
    return handlers.map(([, decorator, path = '']) => {
      return `${decorator === 'Sse' ? 'GET' : decorator.toUpperCase()} ${posix.join('/', prefix, path)}`;
    });
  });
}
