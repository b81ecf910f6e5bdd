import { api } from '../api.js';
import { int16, int32, nullable, string, struct } from '../schema.js';

/**
 * The software version with which Trunkline's client opens a connection. It does not follow the version of the package,
 * and must not be `0.1.0`, which a broker of 0.9.0 counts as a client that cannot use the job store.
 */
export const CLIENT_SOFTWARE_VERSION = '0.2.0';

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  earlierRelease: int32,
  withoutJobStore: int32,
});

/** EarlierClients (30031): a client of 0.9.0 creates a queue in the job store only if every broker reports two zeros. */
export const EarlierClients = api({
  key: 30031,
  name: 'EarlierClients',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({}),
  response,
});
