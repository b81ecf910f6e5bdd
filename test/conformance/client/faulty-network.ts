import type { Address, Link, LinkEvents, Listener, Network } from '@trunkline/kernel';
import type { SimRandom } from '@trunkline/test-support';

/** A network that cuts connections at random: before a write, in the middle of it, or when its response arrives. */
export class FaultyNetwork implements Network {
  /** The percentage of writes that cut the connection. */
  cutPercent = 0;
  cuts = 0;

  constructor(
    private readonly inner: Network,
    private readonly random: SimRandom,
  ) {}

  listen(address: Address, accept: (link: Link) => void): Promise<Listener> {
    return this.inner.listen(address, accept);
  }

  async connect(address: Address, timeoutMs: number): Promise<Link> {
    return new FaultyLink(await this.inner.connect(address, timeoutMs), () => this.#nextFault());
  }

  #nextFault(): Fault {
    if (!this.random.chance(this.cutPercent)) return 'none';
    this.cuts += 1;
    return (['request lost', 'request truncated', 'response lost'] as const)[this.random.below(3)]!;
  }
}

type Fault = 'none' | 'request lost' | 'request truncated' | 'response lost';

class FaultyLink implements Link {
  #dropsResponses = false;

  constructor(
    private readonly inner: Link,
    private readonly nextFault: () => Fault,
  ) {}

  get remote(): string {
    return this.inner.remote;
  }

  get pendingBytes(): number {
    return this.inner.pendingBytes;
  }

  open(events: LinkEvents): void {
    this.inner.open({
      data: (bytes) => {
        if (this.#dropsResponses) this.inner.destroy();
        else events.data(bytes);
      },
      drained: () => events.drained(),
      closed: (reason) => events.closed(reason),
    });
  }

  write(chunks: readonly Uint8Array[]): void {
    const nextFault = this.nextFault();
    if (nextFault === 'none') return this.inner.write(chunks);
    if (nextFault === 'response lost') {
      this.#dropsResponses = true;
      return this.inner.write(chunks);
    }
    const [first] = chunks;
    if (nextFault === 'request truncated' && first !== undefined) {
      this.inner.write([first.subarray(0, Math.ceil(first.byteLength / 2))]);
      this.inner.end();
    } else this.inner.destroy();
  }

  pause(): void {
    this.inner.pause();
  }

  resume(): void {
    this.inner.resume();
  }

  end(): void {
    this.inner.end();
  }

  destroy(): void {
    this.inner.destroy();
  }
}
