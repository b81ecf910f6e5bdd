import { ApiVersions, Heartbeat, Metadata } from '@trunkline/kafka-protocol';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';

/** ApiVersions fields that differ because Apache Kafka has APIs and features that our broker lacks. */
const UNSUPPORTED_FIELDS = ['apiKeys', 'supportedFeatures', 'finalizedFeatures', 'finalizedFeaturesEpoch'];

const software = { clientSoftwareName: 'differential', clientSoftwareVersion: '1.0' };

/** Prefixes the bytes with their size. */
function framed(...bytes: number[]): Uint8Array {
  const frame = new Uint8Array(4 + bytes.length);
  new DataView(frame.buffer).setInt32(0, bytes.length);
  frame.set(bytes, 4);
  return frame;
}

const closes =
  (bytes: Uint8Array) =>
  async (conversation: Conversation): Promise<void> => {
    await conversation.expectClose(await conversation.connect(), 'bytes', bytes);
  };

export const CONNECTION: readonly Scenario[] = [
  ...everyVersion('connection', ApiVersions, [0, 4], 'responds', async (conversation, version) => {
    await conversation.send(await conversation.connect(), 'versions', ApiVersions, version, software, {
      differs: UNSUPPORTED_FIELDS,
    });
  }),
  ...scenarios('connection', {
    'ApiVersions advertises the same version range for every API that we implement': async (conversation) => {
      const client = await conversation.connect();
      const response = await client.send(ApiVersions, 3, software);
      const ours = new Set([
        0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 21, 22, 23, 32, 33, 35, 37, 42, 44, 47, 60, 61, 74,
        75,
      ]);
      conversation.record(
        'ranges',
        response.apiKeys.filter(({ apiKey }) => ours.has(apiKey)).toSorted((a, b) => a.apiKey - b.apiKey),
      );
    },
    'ApiVersions with an unknown version gets a v0 response with error 35': async (conversation) => {
      const client = await conversation.connect();
      // Header version 2: key 18, version 99, correlation id 0, a null client id, no tags.
      client.sendBytes(framed(0, 18, 0, 99, 0, 0, 0, 0, 0xff, 0xff, 0));
      conversation.record('error response', await client.awaitAnswer(0, ApiVersions, 0));
    },
    'a client software name with an invalid character is INVALID_REQUEST': async (conversation) => {
      const wrong = { clientSoftwareName: '-differential-', clientSoftwareVersion: '1.0' };
      await conversation.send(await conversation.connect(), 'versions', ApiVersions, 3, wrong, {
        differs: UNSUPPORTED_FIELDS,
      });
    },
    'a negative size closes the connection': closes(new Uint8Array([0xff, 0xff, 0xff, 0xff])),
    'a size above socket.request.max.bytes closes the connection': closes(new Uint8Array([0x7f, 0xff, 0xff, 0xff])),
    'an unknown API key closes the connection': closes(framed(0x03, 0xe7, 0, 0, 0, 0, 0, 1, 0xff, 0xff)),
    'a version above the supported range closes the connection': closes(framed(0, 3, 0, 99, 0, 0, 0, 1, 0xff, 0xff, 0)),
    'a version below the supported range closes the connection': closes(framed(0, 1, 0, 3, 0, 0, 0, 1, 0xff, 0xff)),
    'a header without a body closes the connection': closes(framed(0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff)),
    'a truncated header closes the connection': closes(framed(0, 3, 0)),
    'an array that is longer than the frame closes the connection': closes(
      framed(0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff),
    ),
    'a null where none is allowed closes the connection': closes(
      framed(0, 12, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0),
    ),
    'TLS bytes on a plaintext port close the connection': closes(
      new Uint8Array([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3]),
    ),
    'a null client id is accepted': async (conversation) => {
      await conversation.send(
        await conversation.connect(null),
        'versions',
        ApiVersions,
        0,
        {},
        { differs: UNSUPPORTED_FIELDS },
      );
    },
    'pipelined requests get their responses in order': async (conversation) => {
      const client = await conversation.connect();
      const responses = [
        client.send(Heartbeat, 0, { groupId: 'nobody', generationId: 1, memberId: 'm' }),
        client.send(Metadata, 1, { topics: [] }),
        client.send(Heartbeat, 3, { groupId: 'nobody', generationId: 1, memberId: 'm' }),
      ];
      const order: number[] = [];
      await Promise.all(responses.map((response, index) => response.then(() => order.push(index))));
      conversation.record('order', order);
    },
  }),
];
