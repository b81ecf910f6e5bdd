// The identity of the client for which a broker forwards a request.
import { message } from '../api.js';
import { bool, string, struct } from '../schema.js';

/** The principal in an Envelope, after an int16 version. */
export const DefaultPrincipalData = message({
  name: 'DefaultPrincipalData',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    type: string,
    name: string,
    tokenAuthenticated: bool,
  }),
});
