import { BatchWriter, type FrameToClient, writeToClient } from '@trunkline/call-router';
import type { AppliedQuota, ClientQuotas } from '../quotas/client-quotas.js';
import type { CallTransport } from '../server/call-channel.js';
import type { RequestContext } from '../server/request-context.js';

/** A responder gets no further request while this much is unread. */
const BACKED_UP_BYTES = 8 * 1024 * 1024;
/** Replies cannot wait anywhere else, so a caller that leaves this much unread is disconnected. */
const UNREAD_BYTES_MAX = 256 * 1024 * 1024;

/** Buffers the frames for one connection, writes them, and charges its traffic to the client's quotas. */
export class CallOutput {
  readonly #writer = new BatchWriter();
  /** The bytes of requests and replies since the last flush. Other frames are free, so a mute cannot sustain itself. */
  #fetchedBytes = 0;
  #throttleMs = 0;

  constructor(
    private readonly transport: CallTransport,
    private readonly client: Pick<RequestContext, 'principal' | 'clientId'>,
    private readonly quotas: ClientQuotas | undefined,
  ) {}

  get isBackedUp(): boolean {
    return this.#unreadBytes > BACKED_UP_BYTES;
  }

  add(frame: FrameToClient): void {
    const before = this.#writer.bufferedBytes;
    writeToClient(this.#writer, frame);
    if (frame.kind === 'deliver' || frame.kind === 'reply') this.#fetchedBytes += this.#writer.bufferedBytes - before;
  }

  /** Charges a batch from the client: the bytes of its requests and replies, and the time that it took. */
  chargeInput(producedBytes: number, busyMs: () => number): void {
    const applied = this.quotas?.of(this.client);
    if (applied === undefined) return;
    this.#charge(applied.producer_byte_rate, producedBytes);
    this.#charge(applied.request_percentage, busyMs());
  }

  flush(): void {
    const { transport } = this;
    if (this.#unreadBytes > UNREAD_BYTES_MAX) {
      return transport.drop('memory', `the client has not read ${this.#unreadBytes} bytes of call frames`);
    }
    if (!transport.isLoggedIn()) return;
    this.#charge(this.quotas?.of(this.client)?.consumer_byte_rate, this.#fetchedBytes);
    this.#fetchedBytes = 0;
    if (this.#throttleMs > 0) {
      this.add({ kind: 'throttle', call: '', throttleMs: this.#throttleMs });
      transport.mute(this.#throttleMs);
      this.#throttleMs = 0;
    }
    const bytes = this.#writer.bufferedBytes;
    if (bytes > 0) transport.write(this.#writer.take(), bytes);
  }

  get #unreadBytes(): number {
    return this.transport.pendingBytes() + this.#writer.bufferedBytes;
  }

  #charge(quota: AppliedQuota | undefined, amount: number): void {
    if (quota === undefined || this.quotas === undefined || amount === 0) return;
    this.#throttleMs = Math.max(this.#throttleMs, this.quotas.count(quota, this.quotas.charge(quota, amount)));
  }
}
