import { jitteredRetryMs } from '../../backoff.js';
import type { ClientPorts } from '../../ports.js';
import type { FetcherSettings } from '../fetcher-options.js';
import type { ParseOptions } from './parse-batches.js';

/** The fetch machine's dependencies: batch decoding and a randomized backoff. */
export interface FetchDependencies {
  readonly parsing: Omit<ParseOptions, 'aborted'>;
  /** The backoff in milliseconds after this many consecutive failures. */
  delayMs(failures: number): number;
  /** Whether to subscribe at this broker instead of fetching. Default: never. */
  canSubscribe?(nodeId: number): boolean;
  /** For a short-lived fetcher, which would need a further request to close its session. Default: false. */
  readonly isSessionless?: boolean;
}

export function fetchDependencies(
  ports: Pick<ClientPorts, 'crc32c' | 'compression' | 'random'>,
  settings: FetcherSettings,
): FetchDependencies {
  const { checkCrcs, maxDecompressedBytes } = settings;
  return {
    parsing: {
      crc32c: checkCrcs ? ports.crc32c : undefined,
      codecs: ports.compression,
      decompressedBytesMax: maxDecompressedBytes,
    },
    delayMs: (failures) => jitteredRetryMs(settings, failures, ports.random),
  };
}
