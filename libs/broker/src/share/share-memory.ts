import { ApiError } from '@trunkline/kernel';

/** The estimated heap of a broker's share sessions and share partitions, and its limit. */
export class ShareMemory {
  #bytes = 0;

  constructor(
    readonly bytesMax: number,
    private readonly onRejected: (error: ApiError) => void,
  ) {}

  get bytes(): number {
    return this.#bytes;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Throws ApiError SHARE_SESSION_LIMIT_REACHED, which clients retry, unless `bytes` more would fit. */
  require(bytes: number): void {
    if (this.#bytes + bytes <= this.bytesMax) return;
    const error = new ApiError(
      'SHARE_SESSION_LIMIT_REACHED',
      'the memory for share sessions is used up; raise --max-old-space-size or trunkline.group.state.max.bytes',
    );
    this.onRejected(error);
    throw error;
  }
}
