import { api } from '../api.js';
import { bool, int16, int32, nullable, string, struct } from '../schema.js';

const request = struct({
  /** Identifies the process across its connections, to every broker. */
  linkId: string,
});

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** A larger batch would close the connection. */
  maxBatchBytes: int32,
  /** The broker has no contact with an active controller, so another may have taken over its calls. */
  isMetadataStale: bool,
});

/**
 * OpenCalls (30080): lets the connection carry batches of call frames in both directions, beside ordinary requests.
 * The client repeats it with the same `linkId` as its heartbeat.
 */
export const OpenCalls = api({ key: 30080, name: 'OpenCalls', versions: [0, 0], flexibleFrom: 0, request, response });
