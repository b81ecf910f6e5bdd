// Removes the expired payloads of a folder, and then reads the one of a ticket.
import { claimCheck, folder } from '@trunkline/claims';

const { path, ticket } = JSON.parse(process.argv[2]);
const claims = claimCheck({ store: folder(path) });
const removed = await claims.removeExpired();
process.stdout.write(JSON.stringify({ removed, payload: Buffer.from(await claims.get(ticket)).toString() }));
