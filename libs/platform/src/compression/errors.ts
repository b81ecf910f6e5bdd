/** The decompressed data would exceed the limit. `code` is part of the `Compression` port's contract. */
export class TooLarge extends Error {
  readonly code = 'TOO_LARGE';
  constructor(codec: string, bytesMax: number) {
    super(`${codec} decompresses to more than ${bytesMax} bytes`);
    this.name = 'TooLarge';
  }
}

/**
 * The number of blocks that a stream of up to `bytesMax` bytes may have. Each block costs time and heap even if it is
 * empty; real encoders write blocks of 1 KiB or more.
 */
export function blockCountMax(bytesMax: number): number {
  return 4096 + bytesMax / 512;
}

/** The input is not valid for its codec. */
export class NotValid extends Error {
  constructor(codec: string, problem: string) {
    super(`not valid ${codec}: ${problem}`);
    this.name = 'NotValid';
  }
}
