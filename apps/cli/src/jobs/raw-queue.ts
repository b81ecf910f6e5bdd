import { type Codec, type JobStatus, type TrackedQueue, bytes, queue } from '@trunkline/bus';

export type RawQueue = TrackedQueue<Uint8Array, Uint8Array, void, void, Uint8Array>;

/** No real contract has this limit. */
const UNKNOWN_ATTEMPTS = 0;

/**
 * A contract that reads the payloads and output of a queue, or of one of its kinds, without decoding them. It sends
 * payloads in `format`.
 */
export function rawQueue(
  name: string,
  kind?: string,
  format?: Pick<Codec<unknown>, 'contentType' | 'version'>,
): RawQueue {
  const codec = { ...bytes(), ...format };
  const contract = queue(name, codec, { tracked: true, output: bytes() });
  const selected = kind === undefined ? contract : contract.jobKind(kind, codec, { output: bytes() });
  return { ...selected, retry: { ...selected.retry, attempts: UNKNOWN_ATTEMPTS } };
}

/** Omits the attempt limit if it comes from {@link rawQueue} instead of the job or its worker. */
export function withKnownLimit(status: JobStatus): JobStatus {
  const { maxAttempts, ...rest } = status;
  return maxAttempts === UNKNOWN_ATTEMPTS ? rest : status;
}
