import { describe, expect, it } from '@jest/globals';
import { playCluster } from '../../../test/play-cluster.js';

describe('AlterPartition', () => {
  it("changes the ISR only if the leader's epochs and proposal are valid", () => {
    expect(
      playCluster(`
        cluster 1 2 3
        create orders 1,2
        isr orders-0 1,2 ahead
        isr orders-0 1,2 fenced
        isr orders-0 1 as 2
        isr orders-0 1
        isr orders-0 1,2 late
        isr orders-0 2
        isr orders-0 1,3
        isr orders-0 1,1
        isr orders-0 1 recovering
        isr orders-0 1 nonsense
        isr orders-0 1
        isr orders-0 1,2`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > isr orders-0 1,2 ahead
       response NOT_CONTROLLER: The leader has newer metadata than this node, which is no longer the active controller
     > isr orders-0 1,2 fenced
       response FENCED_LEADER_EPOCH: the leader epoch is 0, not -1
     > isr orders-0 1 as 2
       response INVALID_REQUEST: broker 1 is the leader, not 2
     > isr orders-0 1
       partition-change orders-0 isr 1
       response leader 1 e0.1 replicas 1,2 isr 1
     > isr orders-0 1,2 late
       response INVALID_UPDATE_VERSION: the partition epoch is 1, not 0
     > isr orders-0 2
       response INVALID_REQUEST: The ISR must contain the leader
     > isr orders-0 1,3
       response INVALID_REQUEST: The ISR must contain only replicas of the partition, without duplicates
     > isr orders-0 1,1
       response INVALID_REQUEST: The ISR must contain only replicas of the partition, without duplicates
     > isr orders-0 1 recovering
       response INVALID_REQUEST: A recovered leader cannot return to the recovering state
     > isr orders-0 1 nonsense
       response INVALID_REQUEST: 7 is not a valid leader recovery state
     > isr orders-0 1
       response leader 1 e0.1 replicas 1,2 isr 1
     > isr orders-0 1,2
       partition-change orders-0 isr 1,2
       response leader 1 e0.2 replicas 1,2 isr 1,2"
    `);
  });

  it('rejects a replica that is fenced, is shutting down or has restarted since it caught up', () => {
    expect(
      playCluster(`
        cluster 1 2 3
        create orders 1,2,3
        create lines 3,1
        isr orders-0 1
        isr orders-0 1,2 old-epoch
        fence 2
        isr orders-0 1,2
        heartbeat 3 stop
        isr orders-0 1,3
        register 2
        heartbeat 2
        isr orders-0 1,2 unknown-epochs`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > create lines 3,1
       topic lines lines
       partition lines-0 replicas 3,1 isr 3,1 leader 3 e0
     > isr orders-0 1
       partition-change orders-0 isr 1
       response leader 1 e0.1 replicas 1,2,3 isr 1
     > isr orders-0 1,2 old-epoch
       response INELIGIBLE_REPLICA: 1 has epoch 3, not 2; 2 has epoch 5, not 4
     > fence 2
       broker-registration-change 2 fenced
     > isr orders-0 1,2
       response INELIGIBLE_REPLICA: 2 is fenced
     > heartbeat 3 stop
       partition-change lines-0 isr 1 leader 1
       broker-registration-change 3 is shutting down
       response isCaughtUp inControlledShutdown
     > isr orders-0 1,3
       response INELIGIBLE_REPLICA: 3 is shutting down
     > register 2
       register-broker 2 epoch 17 rack null fenced
       response brokerEpoch 17
     > heartbeat 2
       broker-registration-change 2 unfenced
       response isCaughtUp
     > isr orders-0 1,2 unknown-epochs
       partition-change orders-0 isr 1,2
       response leader 1 e0.2 replicas 1,2,3 isr 1,2"
    `);
  });
});
