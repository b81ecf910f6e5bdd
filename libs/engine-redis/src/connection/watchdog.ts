import { nodeClock } from '@trunkline/platform';
import { untraced } from '@trunkline/platform';
import type { Cluster, Redis } from 'ioredis';
import { SharedInterval } from '../shared-interval.js';

const CHECKS_PER_TIMEOUT = 10;

interface Silence {
  readonly bytesRead: number;
  idleChecks: number;
  waitingChecks: number;
}

/**
 * Closes the sockets of a client on which Redis has stopped responding. ioredis then reconnects.
 *
 * It counts checks instead of time. Sockets are read between two checks, so a blocked event loop costs only one, whereas
 * the `socketTimeout` of ioredis would fire before the response is read.
 */
export class Watchdog {
  readonly #silences = new WeakMap<Redis['stream'], Silence>();
  readonly #stop: () => void;

  constructor(
    private readonly client: Redis | Cluster,
    private readonly timeoutMs: number,
  ) {
    this.#stop = new SharedInterval(nodeClock, timeoutMs / CHECKS_PER_TIMEOUT).onTick(() => {
      for (const node of nodesOf(this.client)) this.#check(node);
    });
  }

  close(): void {
    this.#stop();
  }

  #check(node: Redis): void {
    if (node.status !== 'connect' && node.status !== 'ready') return;
    const { stream } = node;
    let silence = this.#silences.get(stream);
    if (silence?.bytesRead !== stream.bytesRead) {
      silence = { bytesRead: stream.bytesRead, idleChecks: 0, waitingChecks: 0 };
      this.#silences.set(stream, silence);
    }
    if (node.commandQueue.length > 0) {
      silence.waitingChecks += 1;
      if (silence.waitingChecks > CHECKS_PER_TIMEOUT)
        stream.destroy(new Error(`no response within the request timeout (${this.timeoutMs} ms)`));
    } else if (node.condition?.subscriber) {
      // A subscriber sends nothing by itself, so it would stay with a frozen server. Even a rejection is a response.
      silence.idleChecks += 1;
      if (silence.idleChecks > CHECKS_PER_TIMEOUT) untraced(() => node.ping()).catch(() => {});
    }
  }
}

function nodesOf(client: Redis | Cluster): readonly Redis[] {
  if (!('nodes' in client)) return [client];
  // A cluster client subscribes on a separate connection, which it neither lists nor gives a timeout.
  const holder = Reflect.get(client, 'subscriber') as { getInstance?(): Redis | null } | undefined;
  const subscriber = holder?.getInstance?.();
  return subscriber ? [...client.nodes(), subscriber] : client.nodes();
}
