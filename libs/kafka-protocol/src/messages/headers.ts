// The request and response headers.
import { message } from '../api.js';
import { classic, int16, int32, nullable, string, struct } from '../schema.js';

/**
 * Version 1 precedes classic requests, and version 2 flexible ones. The client id uses the classic encoding in both.
 */
export const RequestHeader = message({
  name: 'RequestHeader',
  versions: [1, 2],
  flexibleFrom: 2,
  type: struct({
    requestApiKey: int16,
    requestApiVersion: int16,
    correlationId: int32,
    clientId: classic(nullable(string)),
  }),
});

/** Version 0 precedes classic responses and all ApiVersions responses, and version 1 the other flexible ones. */
export const ResponseHeader = message({
  name: 'ResponseHeader',
  versions: [0, 1],
  flexibleFrom: 1,
  type: struct({
    correlationId: int32,
  }),
});
