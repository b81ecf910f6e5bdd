// One process that sends and handles empty events, jobs or calls on a plain bus.
import { createBus } from '../lib/create-bus.mjs';
import { serveRounds } from '../lib/round-trip-role.mjs';

await serveRounds(createBus);
