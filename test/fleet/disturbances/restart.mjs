import { setTimeout as sleep } from 'node:timers/promises';

/** Restarts the server, or each of two combined ones. */
export async function restart(day, step) {
  for (const server of day.server.parts ?? [day.server]) await restartNodes({ ...day, server }, step);
}

/** Takes each of two combined servers down for a long time, and lets the fleet recover in between. */
export async function outage(day, step) {
  for (const server of day.server.parts) {
    await restartNodes({ ...day, server }, step);
    await day.fleet.waitUntilUp();
  }
}

/** The nodes restart one after another, and share the downtime. */
async function restartNodes({ server, log, hasKills }, { durationMs }) {
  for (const node of server.nodes) {
    const isPrimary = node.isPrimary?.() === true;
    log.write('down', {
      hasCalls: server.hasCalls,
      isKill: hasKills,
      isOnlyNode: server.nodes.length === 1 || (isPrimary && hasKills),
    });
    if (isPrimary && !hasKills) await node.failOver();
    await (hasKills ? node.kill() : node.stop());
    // Apache Kafka's slow start is part of its downtime.
    await sleep(Math.max(0, durationMs / server.nodes.length - (node.startMs ?? 0)));
    await node.start();
    log.write('up');
  }
  await server.balance?.();
}
