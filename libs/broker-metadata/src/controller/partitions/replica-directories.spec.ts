import { describe, expect, it } from '@jest/globals';
import { playCluster } from '../../../test/play-cluster.js';

describe('a controller that tracks log directories', () => {
  it('moves leaders away from a directory that failed, and fences a broker that has none left', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2
        heartbeat 1 failed
        heartbeat 1 failed
        heartbeat 1
        isr orders-0 2,1`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > heartbeat 1 failed
       partition-change orders-0 isr 2 leader 2
       broker-registration-change 1 fenced
       response isCaughtUp isFenced
     > heartbeat 1 failed
       response isCaughtUp isFenced
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > isr orders-0 2,1
       partition-change orders-0 isr 2,1
       response leader 2 e1.2 replicas 1,2 isr 2,1"
    `);
  });

  it('moves only the replicas of the failed directory once the broker has reported their directories', () => {
    expect(
      playCluster(`
        register 1 two-disks
        heartbeat 1
        register 2
        heartbeat 2
        create orders 1,2 1,2
        assign 1 first orders-0
        assign 1 second orders-1
        assign 2 first orders-7 lines-0
        heartbeat 1 failed
        show orders-0
        show orders-1
        assign 1 failed orders-1
        show orders-1
        heartbeat 1 stop`),
    ).toMatchInlineSnapshot(`
     "> register 1 two-disks
       feature-level metadata.version 30
       feature-level eligible.leader.replicas.version 1
       config 4/ min.insync.replicas=1
       register-broker 1 epoch 3 rack null fenced
       response brokerEpoch 3
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > register 2
       register-broker 2 epoch 5 rack null fenced
       response brokerEpoch 5
     > heartbeat 2
       broker-registration-change 2 unfenced
       response isCaughtUp
     > create orders 1,2 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
       partition orders-1 replicas 1,2 isr 1,2 leader 1 e0
     > assign 1 first orders-0
       partition-change orders-0 directories
     > assign 1 second orders-1
       partition-change orders-1 directories
     > assign 2 first orders-7 lines-0
       response UNKNOWN_TOPIC_OR_PARTITION: There is no partition orders-7
       response UNKNOWN_TOPIC_ID: There is no topic with that id
     > heartbeat 1 failed
       partition-change orders-0 isr 2 leader 2
       broker-registration-change 1 has 1 directories
       response isCaughtUp
     > show orders-0
       orders-0 leader 2 e1.2 replicas 1,2 isr 2
     > show orders-1
       orders-1 leader 1 e0.1 replicas 1,2 isr 1,2
     > assign 1 failed orders-1
       partition-change orders-1 isr 2 leader 2 directories
     > show orders-1
       orders-1 leader 2 e1.2 replicas 1,2 isr 2
     > heartbeat 1 stop
       broker-registration-change 1 fenced
       response isCaughtUp isFenced shouldShutDown"
    `);
  });
});
