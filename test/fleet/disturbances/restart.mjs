import { setTimeout as sleep } from 'node:timers/promises';

/** Restarts the server's nodes one after another. They share the downtime. */
export async function restart({ server, log, hasKills }, { durationMs }) {
  for (const node of server.nodes) {
    const isPrimary = node.isPrimary?.() === true;
    log.write('down', { isKill: hasKills, isOnlyNode: server.nodes.length === 1 || (isPrimary && hasKills) });
    if (isPrimary && !hasKills) await node.failOver();
    await (hasKills ? node.kill() : node.stop());
    await sleep(durationMs / server.nodes.length);
    await node.start();
    log.write('up');
  }
}
