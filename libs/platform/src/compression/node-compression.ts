import { type Compression, type CompressionType, asError, systemCode } from '@trunkline/kernel';
import { loadLz4Frames, lz4Compress, lz4Decompress } from './lz4-frame.js';
import { NotValid, TooLarge } from './errors.js';
import { loadSnappyBlocks, snappyCompress, snappyDecompress } from './xerial-snappy.js';

type Codec = {
  compress(bytes: Uint8Array): Uint8Array;
  decompress(bytes: Uint8Array, bytesMax: number): Uint8Array;
};

/** On JSON records, zstd level 1 compresses about as well as gzip level 6, and is faster. */
const ZSTD_LEVEL = 1;

function loadGzip(): Codec {
  const zlib = process.getBuiltinModule('node:zlib'); // Loaded lazily, because many processes never need it.
  return {
    compress: (bytes) => zlib.gzipSync(bytes),
    decompress: (bytes, bytesMax) => zlib.gunzipSync(bytes, { maxOutputLength: bytesMax }),
  };
}

function loadZstd(): Codec {
  const zlib = process.getBuiltinModule('node:zlib');
  const params = { [zlib.constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL };
  return {
    compress: (bytes) => zlib.zstdCompressSync(bytes, { params }),
    decompress: (bytes, bytesMax) => zlib.zstdDecompressSync(bytes, { maxOutputLength: bytesMax }),
  };
}

function loadSnappy(): Codec {
  const blocks = loadSnappyBlocks();
  return {
    compress: (bytes) => snappyCompress(blocks, bytes),
    decompress: (bytes, bytesMax) => snappyDecompress(blocks, bytes, bytesMax),
  };
}

function loadLz4(): Codec {
  const frames = loadLz4Frames();
  return {
    compress: (bytes) => lz4Compress(frames, bytes),
    decompress: (bytes, bytesMax) => lz4Decompress(frames, bytes, bytesMax),
  };
}

const loaders: Record<Exclude<CompressionType, 'none'>, () => Codec> = {
  gzip: loadGzip,
  snappy: loadSnappy,
  lz4: loadLz4,
  zstd: loadZstd,
};

const loaded = new Map<string, Codec>();

/** Loads each codec on first use, so that startup does not wait for native modules. */
function codec(type: Exclude<CompressionType, 'none'>): Codec {
  let found = loaded.get(type);
  if (found === undefined) loaded.set(type, (found = loaders[type]()));
  return found;
}

/**
 * Uses Node's zlib for gzip and zstd. Snappy and LZ4 use the packages `snappy` and `lz4-napi`, or JavaScript without
 * them.
 */
export const compression: Compression = {
  compress: (type, bytes) => codec(type).compress(bytes),
  decompress: (type, bytes, bytesMax) => {
    try {
      return codec(type).decompress(bytes, Math.max(1, bytesMax));
    } catch (error) {
      if (error instanceof TooLarge || error instanceof NotValid) throw error;
      if (systemCode(error) === 'ERR_BUFFER_TOO_LARGE') throw new TooLarge(type, bytesMax);
      throw new NotValid(type, asError(error).message);
    }
  },
};
