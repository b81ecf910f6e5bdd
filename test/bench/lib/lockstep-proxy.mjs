import { once } from 'node:events';
import { readFileSync, readdirSync } from 'node:fs';
import { connect, createServer } from 'node:net';

const POLL_MS = 5;
const IDLE_POLLS = 3;
/** TCP's handshake takes one round trip. */
const HANDSHAKE_STEPS = 2;

/**
 * Counts sequential round trips. It holds all bytes until the watched processes are idle,
 * and then delivers them in one step. A round trip is two steps. It needs Linux.
 */
export class LockstepProxy {
  pids = new Set();
  #steps = 0;
  #held = [];
  #idlePolls = 0;
  #sockets = [];
  #listener;
  #timer;

  get roundTrips() {
    return this.#steps / 2;
  }

  async listen(port, serverPort) {
    this.#listener = createServer({ noDelay: true }, (client) => {
      const server = connect({ port: serverPort, host: '127.0.0.1', noDelay: true });
      this.#forward(client, server);
      this.#forward(server, client);
    });
    await once(this.#listener.listen(port, '127.0.0.1'), 'listening');
    this.#timer = setInterval(() => this.#poll(), POLL_MS);
  }

  close() {
    clearInterval(this.#timer);
    this.#listener.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(from, to) {
    const connectedAt = this.#steps + HANDSHAKE_STEPS;
    this.#sockets.push(from.on('error', () => {}));
    from.on('data', (bytes) => this.#held.push({ connectedAt, deliver: () => to.write(bytes) }));
    from.on('close', () => this.#held.push({ connectedAt, deliver: () => to.end() }));
  }

  #poll() {
    const isIdle = this.#held.length > 0 && ![...this.pids].some(isBusy);
    this.#idlePolls = isIdle ? this.#idlePolls + 1 : 0;
    if (this.#idlePolls < IDLE_POLLS) return;
    this.#idlePolls = 0;
    this.#steps += 1;
    for (const item of this.#held.splice(0)) {
      if (item.connectedAt < this.#steps) item.deliver();
      else this.#held.push(item);
    }
  }
}

/** Whether a thread is running, or waiting for a core or the disk. */
function isBusy(pid) {
  try {
    const statuses = readdirSync(`/proc/${pid}/task`).map((id) => readFileSync(`/proc/${pid}/task/${id}/status`));
    return statuses.some((status) => /^State:\s+[RD]/m.test(status));
  } catch {
    return false; // It has exited.
  }
}
