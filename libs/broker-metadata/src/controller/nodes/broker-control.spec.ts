import { describe, expect, it } from '@jest/globals';
import { nodeId } from '@trunkline/kernel';
import { ControllerFixture } from '../../../test/fixture.js';
import { playCluster } from '../../../test/play-cluster.js';
import { BROKERS_MAX } from './broker-registration.js';

describe('a newly active controller', () => {
  it('waits for heartbeats, and accepts a restarted broker that has the same directories', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2
        at 1000
        takeover
        register 1 blank
        register 1
        heartbeat 1
        at 2499
        expire
        at 2500
        expire`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > at 1000
     > takeover
     > register 1 blank
       rejected DUPLICATE_BROKER_REGISTRATION: another process is registered as broker 1 and has an active session; if it was this broker's previous run, wait until that session expires
     > register 1
       partition-change orders-0 isr 2 leader 2
       register-broker 1 epoch 10 rack null fenced
       response brokerEpoch 10
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > at 2499
     > expire
     > at 2500
     > expire
       partition-change orders-0 isr none elr 2 last leader 2 leader none
       broker-registration-change 2 fenced"
    `);
  });

  it('restarts the wait of a broker that was in controlled shutdown', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2
        heartbeat 1 stop
        takeover
        heartbeat 2
        heartbeat 1 stop
        heartbeat 1 stop`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > heartbeat 1 stop
       partition-change orders-0 isr 2 leader 2
       broker-registration-change 1 is shutting down
       response isCaughtUp inControlledShutdown
     > takeover
     > heartbeat 2
       response isCaughtUp
     > heartbeat 1 stop
       response isCaughtUp inControlledShutdown
     > heartbeat 1 stop
       broker-registration-change 1 fenced
       response isCaughtUp isFenced shouldShutDown"
    `);
  });
});

describe('broker registration', () => {
  it('rejects invalid or foreign directories, and a version that is too old', () => {
    expect(
      playCluster(`
        cluster 1
        register 2 no-disks
        register 2 same-disks
        register 2 disks-of-1
        register 2 reserved-disk
        register 2 old-build
        register 2`),
    ).toMatchInlineSnapshot(`
     "> cluster 1
     > register 2 no-disks
       rejected INVALID_REGISTRATION: Broker 2: it has no log directory
     > register 2 same-disks
       rejected INVALID_REGISTRATION: Broker 2: a log directory is listed more than once
     > register 2 disks-of-1
       rejected INVALID_REGISTRATION: Broker 2: its log directory Gm2ktmumQnCUlvRghJ3MQw belongs to broker 1; was it copied from there?
     > register 2 reserved-disk
       rejected INVALID_REGISTRATION: Broker 2: a log directory has a reserved id
     > register 2 old-build
       rejected UNSUPPORTED_VERSION: Broker 2 cannot join: the cluster uses metadata.version 30, but this version supports 0 to 0
     > register 2
       register-broker 2 epoch 5 rack null fenced
       response brokerEpoch 5"
    `);
  });

  it('keeps a broker that was fenced during its shutdown fenced until it registers again', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2
        heartbeat 1 stop
        fence 1
        heartbeat 1
        register 1
        heartbeat 1`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > heartbeat 1 stop
       partition-change orders-0 isr 2 leader 2
       broker-registration-change 1 is shutting down
       response isCaughtUp inControlledShutdown
     > fence 1
       broker-registration-change 1 fenced
     > heartbeat 1
       response isCaughtUp isFenced shouldShutDown
     > register 1
       register-broker 1 epoch 12 rack null fenced
       response brokerEpoch 12
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp"
    `);
  });

  it('rejects more than 1000 brokers until one is unregistered', () => {
    const fixture = new ControllerFixture().withBrokers(
      ...Array.from({ length: BROKERS_MAX }, (_, position) => position),
    );
    expect(() => fixture.withBrokers(BROKERS_MAX)).toThrow(
      'INVALID_REGISTRATION: Broker 1000: 1000 brokers are registered',
    );
    fixture.withBrokers(7);
    fixture.commit(fixture.controller.unregisterBroker(nodeId(8)));
    fixture.withBrokers(BROKERS_MAX);
    expect(fixture.image.brokers.size).toBe(BROKERS_MAX);
  });
});
