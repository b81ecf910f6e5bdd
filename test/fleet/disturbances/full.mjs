import { withDeadline } from '../wait.mjs';

/** A queue without workers fills the server. Its service then starts, and drains it. */
export async function full({ sender, server, log }) {
  log.write('full', { rejectsAllWrites: server.address.brokers === undefined });
  await withDeadline(() => 'the server to fill and drain', sender.run('overflow'));
  log.write('drained');
}
