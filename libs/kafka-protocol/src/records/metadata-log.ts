// Records of the metadata log about the log itself.
// On disk: unsigned varints 1, key, version, then the body.
import { recordMessage } from '../api.js';
import { struct } from '../schema.js';

/** Has no effect except to advance the log. */
export const NoOpRecord = recordMessage({
  key: 20,
  name: 'NoOpRecord',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({}),
});
