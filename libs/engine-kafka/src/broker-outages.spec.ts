import { expect, it } from '@jest/globals';
import { OutageLog } from '@trunkline/bus/engine';
import { KafkaError } from '@trunkline/kafka-client';
import { VirtualClock } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/test-support';
import { BrokerOutages } from './broker-outages.js';

/** A client of three brokers, of which the first leads its only partition. */
function start() {
  const clock = new VirtualClock();
  const silent = new Set<number>();
  const cluster = {
    ports: { clock },
    image: {
      brokers: new Map([1, 2, 3].map((nodeId) => [nodeId, { nodeId, host: `kafka-${nodeId}`, port: 9092 }])),
      topics: new Map([['orders', { partitions: [{ leader: 1 }] }]]),
    },
    isUnreachable: (nodeId) => silent.has(nodeId),
    after: (delayMs, run) => clock.after(delayMs, run),
    features: () => new Promise(() => {}),
  };
  const outages = new BrokerOutages(new OutageLog(new RecordingLogger(), clock), () => cluster as never);
  const fail = (nodeId) => outages.observer.connectFailed!(nodeId, 'main', new KafkaError('UNREACHABLE', 'refused'));
  const connect = (nodeId) => outages.observer.connected!(nodeId, 'main', 1);
  return { clock, silent, outages, fail, connect };
}

it('reports a leader a second after its first failed connection', () => {
  const { clock, outages, fail } = start();
  fail(1);
  clock.advance(999);
  expect(outages.whyUnreachable).toBeUndefined();
  clock.advance(1);
  expect(outages.whyUnreachable).toMatch(/^broker 1 /);
});

it('reports the brokers immediately if none is reachable', () => {
  const { outages, fail } = start();
  for (const nodeId of [1, 2, 3]) fail(nodeId);
  expect(outages.whyUnreachable).toMatch(/broker 1 .*broker 2 .*broker 3 /);
});

it.each([
  [9_999, true],
  [10_000, false],
])('decides whether a leader that fails again %i ms after its recovery is flapping: %s', (afterMs, isReported) => {
  const { clock, outages, fail, connect } = start();
  fail(1);
  connect(1);
  clock.advance(afterMs);
  connect(1);
  fail(1);
  expect(outages.whyUnreachable !== undefined).toBe(isReported);
});

it('keeps reporting a silent leader when a connection to it times out', () => {
  const { silent, outages, fail } = start();
  silent.add(1);
  fail(1);
  expect(outages.whyUnreachable).toMatch(/^broker 1 /);
});
