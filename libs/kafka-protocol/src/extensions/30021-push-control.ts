import { api } from '../api.js';
import { bool, int32, struct } from '../schema.js';

const request = struct({
  /** The correlation id of the request that started the subscription. */
  subscriptionId: int32,
  /** The size of the responses that the client has processed since it last returned credit. */
  creditBytes: int32,
  /** Ends the subscription after its current run. */
  stop: bool,
});

/** PushControl (30021): returns credit to a subscription, or stops it. The broker sends no response. */
export const PushControl = api({
  key: 30021,
  name: 'PushControl',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response: struct({}),
});
