import { expect, it } from '@jest/globals';
import { type AnyHandler, HANDLERS } from '@trunkline/broker';
import { ApiError } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import { Produce } from '@trunkline/kafka-protocol';
import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { createTopic, startDataBroker } from '../data-fixture.js';
import { run } from './client-process.js';

/** The partition is unavailable for the first Produce, whose response waits until the second one has arrived. */
function unavailableOnce(inner: AnyHandler, error: Error): AnyHandler {
  const secondRequest = Promise.withResolvers<void>();
  const find = (): string => {
    if (error instanceof ApiError) return error.code;
    throw error;
  };
  let requests = 0;
  return {
    ...inner,
    async handle(request, components, context) {
      if (++requests > 1) {
        secondRequest.resolve();
        return inner.handle(request, components, context);
      }
      const { awaitedRetries } = components.replicas;
      const replicas = { awaitedRetries, unopenedCount: 0, find, findById: find } as never;
      try {
        return await inner.handle(request, { ...components, replicas }, context);
      } finally {
        await secondRequest.promise;
      }
    },
  };
}

describeUnless(whyLeftOut('kcat'), 'an idempotent librdkafka producer', () => {
  it.each([
    [new ApiError('NOT_ENOUGH_REPLICAS', 'a follower is behind'), 'enable.idempotence=true'],
    [new ApiError('NOT_LEADER_OR_FOLLOWER', 'the leader is changing'), 'enable.idempotence=true'],
    [new ApiError('NOT_LEADER_OR_FOLLOWER', 'the leader is changing'), 'transactional.id=orders'],
    [new RangeError('an allocation failed'), 'enable.idempotence=true'],
  ])('stores every record in order if only its first batch gets %p, with %s', async (error, mode) => {
    const handlers = HANDLERS.map((inner) => (inner.api === Produce ? unavailableOnce(inner, error) : inner));
    const broker = await startDataBroker({ network: new NodeNetwork(), handlers });
    try {
      const topic = await createTopic(broker, 'orders');
      const address = `127.0.0.1:${broker.broker.addresses[0]!.advertised.port}`;
      const settings = ['-X', mode, '-X', 'batch.num.messages=1'];
      const values = Array.from({ length: 8 }, (_, index) => `v${index}`);
      await run('kcat', ['-b', address, '-P', '-t', topic.name, ...settings], `${values.join('\n')}\n`);
      const stored = await run('kcat', [
        '-b',
        address,
        '-C',
        '-t',
        topic.name,
        '-e',
        '-X',
        'isolation.level=read_uncommitted',
      ]);
      expect(stored.trim().split('\n')).toEqual(values);
    } finally {
      await broker.stop();
    }
  });
});
