/** The bytes of records that one LeaseFetch response may still take. As in Fetch, only its first record may exceed them. */
export class ResponseBudget {
  #leftBytes: number;
  #isEmpty = true;

  constructor(
    bytesMax: number,
    /** A partition adds no further record once it has this many bytes, so that each of the others gets its part. */
    readonly partitionBytesMax: number,
  ) {
    this.#leftBytes = bytesMax;
  }

  /** Returns whether the record fits. */
  take(bytes: number): boolean {
    if (bytes > this.#leftBytes && !this.#isEmpty) return false;
    this.#leftBytes -= bytes;
    this.#isEmpty = false;
    return true;
  }
}
