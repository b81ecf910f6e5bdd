import { inProcessLinks } from '@trunkline/broker';
import type { Link } from '@trunkline/kernel';
import * as apis from '@trunkline/kafka-protocol';
import { ReceivedFrames } from '../../libs/test-support/src/broker/received-frames.js';
import { framed, mutateBytes } from './mutate-bytes.js';
import { mutateField } from './mutate-fields.js';
import type { Round } from './round.js';

export type Direction = 'requests' | 'responses';

/** Stands between a client and a broker, and corrupts a share of the frames of one direction. */
export class CorruptingProxy {
  percent = 0;

  constructor(
    private readonly round: Round,
    private readonly direction: Direction,
  ) {}

  /** Returns the client's end of a connection that leads to `broker`. */
  connect(broker: Link): Link {
    const [client, near] = inProcessLinks('client', 'proxy');
    const sent = new Map<number, apis.ReceivedRequest>();
    this.#forward(near, broker, (frame) => {
      const request = apis.decodeRequestHeader(frame);
      if (request.api.key !== apis.PushControl.key) sent.set(request.correlationId, request);
      return this.#corrupts('requests') ? this.#request(frame, request) : framed(frame);
    });
    this.#forward(broker, near, (frame) =>
      this.#corrupts('responses') ? this.#response(frame, sent.get(apis.correlationIdOf(frame))) : framed(frame),
    );
    return client;
  }

  #forward(from: Link, to: Link, transform: (frame: Uint8Array) => Uint8Array): void {
    const frames = new ReceivedFrames();
    from.open({
      data: (bytes) => to.write(Array.from(frames.take(bytes), transform)),
      drained: () => {},
      closed: () => to.end(),
    });
  }

  #corrupts(direction: Direction): boolean {
    return direction === this.direction && this.round.chance(this.percent);
  }

  #request(frame: Uint8Array, request: apis.ReceivedRequest): Uint8Array {
    const { api, apiVersion, body } = request;
    return this.#corrupt(`${api.name} v${apiVersion} request`, frame, () => {
      const value = mutateField(
        api.request.type,
        apiVersion,
        apis.decodeRequestBody(api, apiVersion, body),
        this.round,
      );
      return apis.encodeRequest(api, apiVersion, request, value as never);
    });
  }

  #response(frame: Uint8Array, request: apis.ReceivedRequest | undefined): Uint8Array {
    if (request === undefined)
      return this.#corrupt('a list of idle subscriptions', frame, () => [framed(mutateBytes(frame, this.round))]);
    const { api, apiVersion, correlationId } = request;
    if (correlationId < 0 && frame.byteLength === apis.SUBSCRIPTION_END_BYTES) {
      const otherId = this.round.pick([correlationId - 1, correlationId + 1, 0]);
      return this.#corrupt('the end of a subscription', frame, () => [apis.encodeSubscriptionEnd(otherId)]);
    }
    return this.#corrupt(`${api.name} v${apiVersion} response`, frame, () => {
      const { body } = apis.decodeResponse(api, apiVersion, frame);
      const value = mutateField(api.response.type, apiVersion, body, this.round);
      return apis.encodeResponse(api, apiVersion, correlationId, value as never);
    });
  }

  /** Changes a field, bytes or the framing, or drops or repeats the frame. */
  #corrupt(label: string, frame: Uint8Array, withChangedField: () => readonly Uint8Array[]): Uint8Array {
    const { round } = this;
    const kind = round.below(100);
    if (kind < 80) return round.input(label, Buffer.concat(withChangedField()));
    if (kind < 96) return round.input(label, framed(mutateBytes(frame, round)));
    if (kind < 98) return round.input(label, mutateBytes(framed(frame), round));
    return round.input(label, kind === 98 ? new Uint8Array(0) : Buffer.concat([framed(frame), framed(frame)]));
  }
}
