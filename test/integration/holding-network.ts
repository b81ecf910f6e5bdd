import type { Address, Link, LinkEvents, Network } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';

/** A network that holds back the requests of chosen APIs until they are released. Other requests pass. */
export class HoldingNetwork implements Network {
  /** The API keys of all requests written so far. */
  readonly requestedApiKeys = new Set<number>();
  /** Those requests, without their size prefix. */
  readonly requests: Uint8Array[] = [];
  readonly #inner = new NodeNetwork();
  readonly #held = new Map<number, (() => void)[]>();

  hold({ key }: { readonly key: number }): void {
    this.#held.set(key, []);
  }

  isHolding({ key }: { readonly key: number }): boolean {
    return (this.#held.get(key)?.length ?? 0) > 0;
  }

  release({ key }: { readonly key: number }): void {
    const waiting = this.#held.get(key) ?? [];
    this.#held.delete(key);
    for (const write of waiting) write();
  }

  listen: Network['listen'] = (address, accept) => this.#inner.listen(address, accept);

  async connect(address: Address, timeoutMs: number): Promise<Link> {
    const link = await this.#inner.connect(address, timeoutMs);
    return {
      remote: link.remote,
      pendingBytes: 0,
      open: (events: LinkEvents) => link.open(events),
      write: (chunks) => {
        const bytes = Buffer.concat(chunks);
        const key = bytes.readInt16BE(SIZE_BYTES);
        const waiting = this.#held.get(key);
        this.requestedApiKeys.add(key);
        this.requests.push(bytes.subarray(SIZE_BYTES, SIZE_BYTES + bytes.readInt32BE(0)));
        if (waiting === undefined) link.write([bytes]);
        else waiting.push(() => link.write([bytes]));
      },
      pause: () => link.pause(),
      resume: () => link.resume(),
      end: () => link.end(),
      destroy: () => link.destroy(),
    };
  }
}

const SIZE_BYTES = 4;
