// Bundled with either version of the libraries: prints the routes of the console's API as JSON.
import { consoleRoutes, startConsoleServer } from '@trunkline/console';
import { Bus, nodeClock, nodeRandom } from 'trunkline/bus';
import { memory } from 'trunkline/memory';

const engine = memory();
const bus = new Bus({ service: 'routes', engine, clock: nodeClock, random: nodeRandom });
await bus.start();
let routes = [];
const server = await startConsoleServer({
  bus,
  engine,
  port: 0,
  routes: (context) => (routes = consoleRoutes(context)),
});
const get = (path) => fetch(`${server.origin}/api${path}`, { headers: { authorization: `Bearer ${server.token}` } });

// The status is served outside the table, which is created for the first other request.
const [status] = await Promise.all([get('/status'), get('/overview')]);
const items = routes.map(({ kind, path }) => `${kind === 'action' ? 'POST' : 'GET'} /api${path}`);
process.stdout.write(JSON.stringify([...(status.ok ? ['GET /api/status'] : []), ...items]));
process.exit(0);
