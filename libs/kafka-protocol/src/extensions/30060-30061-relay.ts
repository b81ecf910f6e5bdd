import { api } from '../api.js';
import { int16, int32, nullable, string, struct } from '../schema.js';

const response = struct({ errorCode: int16, errorMessage: nullable(string) });

/**
 * OpenRelay (30060): connects the client to a broker that it cannot reach itself. After a successful response, that
 * broker serves every request of the connection.
 */
export const OpenRelay = api({
  key: 30060,
  name: 'OpenRelay',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({ nodeId: int32 }),
  response,
});

/** AcceptRelay (30061): a broker hands its connection to a client, whose identity replaces the broker's permanently. */
export const AcceptRelay = api({
  key: 30061,
  name: 'AcceptRelay',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({
    /** The broker that the client wants. */
    nodeId: int32,
    /** Null for an anonymous client. */
    principal: nullable(string),
    /** The client's address, without a port. */
    host: string,
    /** The listener on which the client has connected. */
    listenerName: string,
  }),
  response,
});
