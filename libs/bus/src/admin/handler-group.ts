import { backoffDelayMs, sleep, utf8 } from '@trunkline/kernel';
import type { Inbox } from '../calls/inbox.js';
import { PAUSED, PAUSES } from '../consume/group-pauses.js';
import type { Channels } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import {
  type Contract,
  RESPONDERS,
  WORKERS,
  checkedTimeout,
  groupName,
  isBroadcastCall,
  isCall,
} from '../core/contract.js';
import { TrunklineError, unsupportedFeature } from '../core/error.js';
import { HEADER, headerNumber } from '../core/headers.js';
import { equalsAscii } from '../core/message.js';
import { readHistory } from '../engine-kit/read-history.js';
import type { SendBatcher } from '../send/send-batcher.js';

export interface DrainOptions {
  /** Default 30,000. */
  readonly timeoutMs?: number;
}

/** How long the members' answers are waited for before they are asked again; twice as long each time. */
const POLL_BACKOFF = { initialMs: 200, maxMs: 2_000 };

interface GroupDependencies extends Pick<BusContext, 'service' | 'engine' | 'clock' | 'uniqueId'> {
  readonly channels: Channels;
  readonly batcher: SendBatcher;
}

/**
 * The handlers of one group, in every process. What is said here is kept by the engine: members obey within a second, and
 * those that start later obey too, until `resume`. Their own pause buttons stay as they are.
 */
export class HandlerGroup {
  /** `<contract>.<group>`, as dead letters and tools name it. */
  readonly name: string;

  constructor(
    private readonly deps: GroupDependencies,
    readonly inbox: Inbox,
    readonly contract: Contract,
    group: string | undefined,
  ) {
    if (isBroadcastCall(contract)) {
      throw new TrunklineError('MISUSE', `${contract.name}: everybody answers it, in no group; pause its handlers`);
    }
    if (contract.kind !== 'topic' && group !== undefined) {
      throw new TrunklineError('MISUSE', `${contract.name}: only a topic has several groups; leave "${group}" out`);
    }
    const own = { topic: group ?? deps.service, queue: WORKERS };
    this.name = groupName(contract, isCall(contract) ? RESPONDERS : own[contract.kind]);
  }

  /** @deprecated Internal to the bus. */
  get parts(): GroupDependencies {
    return this.deps;
  }

  /** No member starts another message; those under way finish. Requests to paused responders wait, and may time out. */
  async pause(): Promise<void> {
    await this.#writeState(PAUSED);
  }

  async resume(): Promise<void> {
    await this.#writeState(null);
  }

  /** What was said last. */
  async isPaused(): Promise<boolean> {
    await this.deps.channels.create([PAUSES]);
    let isPaused = false;
    for await (const { key, value } of readHistory(this.deps, PAUSES.channel)) {
      if (key !== null && equalsAscii(key, this.name)) isPaused = value !== null;
    }
    return isPaused;
  }

  /**
   * Pauses it, and resolves when nothing of it runs in any process. Rejects with `TIMED_OUT` when a handler takes longer,
   * and with `UNSUPPORTED` on an engine that cannot count members; the group stays paused.
   */
  async drain({ timeoutMs = 30_000 }: DrainOptions = {}): Promise<void> {
    const { engine, clock, uniqueId } = this.deps;
    if (!engine.features.countsMembers) throw unsupportedFeature(engine, this.name, 'drain', 'countsMembers');
    const untilMs = clock.monotonicMs() + checkedTimeout(`drain ${this.name}`, timeoutMs);
    await this.inbox.open();
    const id = uniqueId();
    let round = 0;
    let drained = 0;
    this.inbox.receive(id, ({ headers }) => {
      if (headerNumber(headers, HEADER.sequence) === round) drained += 1;
    });
    try {
      // Asked anew each time: who answered before may be gone, and its partitions with somebody who is not through.
      for (;;) {
        round += 1;
        drained = 0;
        await this.#writeState(PAUSED, [
          [HEADER.replyTo, this.inbox.address],
          [HEADER.correlationId, utf8(id)],
          [HEADER.sequence, utf8(String(round))],
        ]);
        const remainingMs = Math.max(1, untilMs - clock.monotonicMs());
        const delayMs = Math.min(remainingMs, backoffDelayMs(POLL_BACKOFF, round));
        await sleep(clock, delayMs);
        const reported = drained;
        const members = await engine.members(this.contract.name, this.name);
        if (reported >= members) return;
        if (clock.monotonicMs() < untilMs) continue;
        const detail = `${this.name}: ${reported} of ${members} members are through after ${timeoutMs} ms; it stays paused`;
        throw new TrunklineError('TIMED_OUT', detail);
      }
    } finally {
      this.inbox.forget(id);
    }
  }

  async #writeState(value: Uint8Array | null, headers: readonly (readonly [string, Uint8Array])[] = []): Promise<void> {
    const { channels, batcher } = this.deps;
    await channels.create([PAUSES]);
    await batcher.send({ channel: PAUSES.channel, key: utf8(this.name), value, headers: new Map(headers) });
  }
}
