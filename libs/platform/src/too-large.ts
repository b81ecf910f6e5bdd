/** Decompression would hold more than it may. The port promises `code`. */
export class TooLarge extends Error {
  readonly code = 'TOO_LARGE';
  constructor(what: string, bytesMax: number) {
    super(`${what} decompresses to more than ${bytesMax} bytes`);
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

/** Bytes that are not what their codec says. */
export class NotValid extends Error {
  constructor(codec: string, why: string) {
    super(`not valid ${codec}: ${why}`);
    this.name = 'NotValid';
  }
}

/** This runtime lacks a codec. The port promises `code`. */
export class CodecMissing extends Error {
  readonly code = 'CODEC_MISSING';
  constructor(codec: string, remedy: string, options?: ErrorOptions) {
    super(`${codec} is not available: ${remedy}`, options);
    this.name = 'CodecMissing';
  }
}
