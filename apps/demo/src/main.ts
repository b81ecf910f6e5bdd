import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { asError } from '@trunkline/kernel';
import { shellHints } from '@trunkline/platform';
import { Cluster, RESTART_DELAY_MS } from './cluster.js';
import { DEFAULT_CONSOLE_PORT, type DemoConfig, IGNORED_VARIABLES, brokerAddresses, demoConfig } from './config.js';
import { rejectConflicts } from './conflicts.js';
import type { DemoConsole } from './console.js';
import { Inbox } from './inbox.js';
import { type PageLinks, pageHeader } from './page-header.js';
import { reservePort } from './ports.js';
import { BROKER_PROGRAM, Service } from './service.js';
import { tour } from './tour.js';
import { Traffic } from './traffic.js';

/** How long a service may take to exit after SIGTERM. Both shutdown stages together stay under three seconds. */
const STOP_TIMEOUT_MS = 1_200;
/** The port that the CLI uses by default. */
const DEFAULT_PORT = 9092;

const log = (line: string): void => void process.stdout.write(`${line}\n`);
const logUntilStop = (line: string): void => (stopping ? undefined : log(line));
const apps = fileURLToPath(new URL('../../', import.meta.url));
const startedMs = performance.now();
const services: (Service | Cluster)[] = [];
let inbox: Inbox | undefined;
let webConsole: DemoConsole | undefined;
let traffic: Traffic | undefined;
let stopping = false;

async function stop(code: number): Promise<never> {
  if (stopping) return new Promise<never>(() => {});
  stopping = true;
  const [broker, ...others] = services;
  traffic?.stop();
  // Clients disconnect before the broker stops.
  await Promise.all([
    ...others.map((service) => service.stop(STOP_TIMEOUT_MS)),
    Promise.race([webConsole?.close(), setTimeout(STOP_TIMEOUT_MS)]),
  ]);
  await broker?.stop(STOP_TIMEOUT_MS);
  await inbox?.close();
  process.exit(code);
}

function onServiceExit(description: string): void {
  log(description);
  void stop(1);
}

async function start(config: DemoConfig): Promise<void> {
  const { host, brokerPort, emailPort, queryPort, inboxPort, consolePort, dataDir } = config;
  const ignoredOnCluster = config.isCluster ? { TRUNKLINE_REDIS_URL: '--cluster keeps the queues on its brokers' } : {};
  for (const [variable, reason] of Object.entries({ ...IGNORED_VARIABLES, ...ignoredOnCluster })) {
    if (process.env[variable]) log(`the demo ignores ${variable}: ${reason}`);
    delete process.env[variable];
  }
  await rejectConflicts(config);
  // Another service may have been given the console's default port.
  const isDefaultTaken = [...config.brokerPorts, emailPort, queryPort, inboxPort].includes(DEFAULT_CONSOLE_PORT);
  const reserved = await reservePort(host, consolePort ?? (isDefaultTaken ? 0 : DEFAULT_CONSOLE_PORT));
  const url = (port: number): string => `http://${host}:${port}/`;
  const links: PageLinks = {
    'E-mails': url(emailPort),
    Inbox: url(inboxPort),
    Queries: url(queryPort),
    Console: url(reserved.port),
  };
  inbox = await Inbox.start(config, pageHeader(links, 'Inbox'));
  const brokers = { TRUNKLINE_BROKERS: brokerAddresses(config).join(',') };
  const cluster = config.isCluster ? new Cluster(config, logUntilStop) : undefined;
  const args = ['start', '--listeners', `PLAINTEXT://${host}:${brokerPort}`, '--data-dir', join(dataDir, 'broker')];
  const broker = cluster ?? new Service('broker', BROKER_PROGRAM, args, {}, onServiceExit);
  const emailEnv = {
    SMTP_URL: `smtp://${host}:${inbox.smtpPort}`,
    EMAIL_PORT: String(emailPort),
    EMAIL_DATA_DIR: join(dataDir, 'email'),
    DEMO_HEADER: pageHeader(links, 'E-mails'),
  };
  const email = new Service('email', join(apps, 'email/dist/main.js'), [], { ...brokers, ...emailEnv }, onServiceExit);
  const queryEnv = {
    QUERY_PORT: String(queryPort),
    QUERY_DATA_DIR: join(dataDir, 'query'),
    QUERY_ROWS: String(config.queryRows),
    QUERY_RECORD_PAYLOADS: 'true',
    DEMO_HEADER: pageHeader(links, 'Queries'),
  };
  const query = new Service('query', join(apps, 'query/dist/main.js'), [], { ...brokers, ...queryEnv }, onServiceExit);
  services.push(broker, email, query);
  if (process.env['QUERY_FILES']) log('reading QUERY_FILES; a new CSV file takes a few minutes per GB');
  const { startConsole } = await import('./console.js'); // Loaded while the services start.
  await Promise.all(services.map(({ ready }) => ready));
  log(
    `${cluster ? 'three brokers' : 'broker'}, email and query are up (${Math.round(performance.now() - startedMs)} ms)`,
  );
  await tour(config, inbox, logUntilStop, cluster ? [(await import('./failover.js')).failoverStep(cluster)] : []);
  if (stopping) return;
  traffic = config.hasTraffic ? new Traffic(config) : undefined;
  await reserved.release();
  webConsole = await startConsole(config, reserved.port, () => traffic?.placeFailingOrders());
  traffic?.start();
  printUsage(config, webConsole.loginUrl, cluster);
}

function printUsage(config: DemoConfig, consoleUrl: string, cluster: Cluster | undefined): void {
  const { host, brokerPort, emailPort, queryPort, inboxPort } = config;
  const brokers = brokerAddresses(config).map((address, index) =>
    cluster === undefined
      ? `broker           ${address} (for any Kafka client, such as kcat)`
      : `broker ${index + 1}         ${address}, process ${cluster.pidOf(index + 1) ?? 'exited'}`,
  );
  const failover =
    cluster === undefined
      ? 'To see three replicated brokers survive a kill, stop this demo and run: npm start -- --cluster'
      : `Kill a broker's process, and watch the console's cluster page. It starts again after ${RESTART_DELAY_MS / 1_000} s.`;
  const { quote } = shellHints;
  const order = '{"email":"you@example.com","name":"You","items":[{"product":"clock","quantity":1,"price":9.5}]}';
  const sql = 'SELECT product, sum(quantity) FROM orders GROUP BY 1';
  log(`
console          ${consoleUrl}
inbox            http://${host}:${inboxPort}
e-mails, live    http://${host}:${emailPort}
email service    http://${host}:${emailPort}/docs
queries, live    http://${host}:${queryPort}
query service    http://${host}:${queryPort}/docs
${brokers.join('\n')}

try
  curl http://${host}:${emailPort}/orders -H ${quote('content-type: application/json')} -d ${quote(order)}
  curl -G http://${host}:${queryPort}/query --data-urlencode ${quote(`sql=${sql}`)}
  npm run trunkline -- tail orders.placed${brokerPort === DEFAULT_PORT ? '' : ` --brokers ${host}:${brokerPort}`}

${failover}
Press Ctrl-C to stop all services. The data is kept for the next start.
ready`);
}

process.on('SIGINT', () => void stop(0));
process.on('SIGTERM', () => void stop(0));
process.on('SIGHUP', () => void stop(0));

try {
  const { values } = parseArgs({ options: { cluster: { type: 'boolean', default: false } } });
  await start(demoConfig(process.env, values.cluster));
} catch (reason) {
  if (!stopping) process.stderr.write(`${asError(reason).message}\n`);
  await stop(1);
}
