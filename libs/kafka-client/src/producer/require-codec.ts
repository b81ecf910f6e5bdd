import { type Compression, type CompressionType, asError, systemCode } from '@trunkline/kernel';
import { KafkaError } from '../error.js';

/** Throws unless `type` can be used, so that a producer fails when it is created and not after it accepted records. */
export function requireCodec(type: CompressionType, codecs: Compression | undefined): void {
  if (type === 'none') return;
  const about = 'producer options';
  if (codecs === undefined) throw new KafkaError('MISUSE', `compression ${type} needs the compression port`, { about });
  try {
    codecs.compress(type, Uint8Array.of(0));
  } catch (cause) {
    if (systemCode(cause) !== 'CODEC_MISSING') throw cause;
    const advice = 'upgrade, or choose another compression type';
    throw new KafkaError('UNSUPPORTED_COMPRESSION_TYPE', asError(cause).message, { about, advice, cause });
  }
}
