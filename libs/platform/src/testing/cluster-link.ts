import type { Link, LinkEvents } from '@trunkline/kernel';

/** One node's end of a link in an in-process cluster. It can be silenced to simulate a partition, or killed. */
export class ClusterLink implements Link {
  #ownerPaused = false;
  #silent = false;
  #events: LinkEvents | undefined;
  /** Whether the link was closed while silenced. The peer sees the close when the silence ends. */
  #closePending = false;

  /** `from` is the node that owns this end. `to` is the node or client at the other end. */
  constructor(
    private readonly inner: Link,
    readonly from: string,
    readonly to: string,
    private readonly onClosed: (link: ClusterLink) => void,
  ) {}

  get remote(): string {
    return this.inner.remote;
  }

  get pendingBytes(): number {
    return this.inner.pendingBytes;
  }

  open(events: LinkEvents): void {
    this.#events = events;
    this.inner.open({
      data: (bytes) => this.#events?.data(bytes),
      drained: () => this.#events?.drained(),
      closed: (reason) => {
        this.onClosed(this);
        this.#emitClosed(reason);
      },
    });
  }

  write(chunks: readonly Uint8Array[]): void {
    this.inner.write(chunks);
  }

  pause(): void {
    this.#ownerPaused = true;
    this.inner.pause();
  }

  resume(): void {
    this.#ownerPaused = false;
    if (!this.#silent) this.inner.resume();
  }

  end(): void {
    if (this.#silent) this.destroy();
    else this.inner.end();
  }

  destroy(): void {
    if (!this.#silent) return this.inner.destroy();
    this.#closePending = true;
    setImmediate(() => this.#emitClosed());
  }

  /** Simulates the death of the node: it receives no more events, and the peer sees the connection close. */
  die(): void {
    this.#events = undefined;
    if (this.#silent) this.#closePending = true;
    else this.inner.destroy();
  }

  /** While silenced, this end receives nothing. Data sent meanwhile arrives when the silence ends. */
  silence(silent: boolean): void {
    if (silent === this.#silent) return;
    this.#silent = silent;
    if (silent) return this.inner.pause();
    if (this.#closePending) this.inner.destroy();
    else if (!this.#ownerPaused) this.inner.resume();
  }

  #emitClosed(reason?: Error): void {
    const events = this.#events;
    this.#events = undefined;
    if (reason === undefined) events?.closed();
    else events?.closed(reason);
  }
}
