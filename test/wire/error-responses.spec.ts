import { readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { HANDLERS, servedVersions } from '@trunkline/broker';
import { ApiError } from '@trunkline/kernel';
import { decodeBody, encodeResponse } from '@trunkline/kafka-protocol';

interface Golden {
  readonly name: string;
  readonly version: number;
  readonly hex: string;
}

const requests = readFileSync(new URL('golden/messages.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((row) => JSON.parse(row) as Golden);
const context = {
  correlationId: 1,
  clientId: null,
  clientHost: '/127.0.0.1',
  listenerName: 'PLAINTEXT',
  connectionId: 1,
  closed: new AbortController().signal,
};

it.each(HANDLERS.map((handler) => [handler.api.name, handler] as const))(
  'a failed %s has an error response in every served version',
  (name, handler) => {
    const [first, last] = servedVersions(handler);
    const failures: string[] = [];
    for (const { version, hex } of requests.filter((each) => each.name === `${name}Request`)) {
      if (version < first || version > last) continue;
      const request = decodeBody(handler.api.request, version, Buffer.from(hex, 'hex'));
      const error = new ApiError('UNKNOWN_SERVER_ERROR', 'the broker failed');
      try {
        const response = handler.failed(request, error, { ...context, apiVersion: version });
        if (typeof response === 'object') encodeResponse(handler.api, version, 1, response as never);
      } catch (reason) {
        failures.push(`v${version}: ${String(reason)}`);
      }
    }
    expect(failures).toEqual([]);
  },
);
