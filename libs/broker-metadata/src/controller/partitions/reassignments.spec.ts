import { describe, expect, it } from '@jest/globals';
import { playCluster } from '../../../test/play-cluster.js';

describe('a reassignment', () => {
  it('adds the new replicas, waits for them to catch up and removes the old ones', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3 4 5 6
        create orders 1,2,3
        reassign orders-0 4,5,6
        reassigning
        isr orders-0 1,2,3,4,5
        isr orders-0 1,2,3,4,5,6
        show orders-0
        reassigning
        reassign orders-0 cancel`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3 4 5 6
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > reassign orders-0 4,5,6
       partition-change orders-0 replicas 4,5,6,1,2,3 adding 4,5,6 removing 1,2,3 directories
     > reassigning
       orders-0 leader 1 e0.1 replicas 4,5,6,1,2,3 isr 1,2,3 adding 4,5,6 removing 1,2,3
     > isr orders-0 1,2,3,4,5
       partition-change orders-0 isr 1,2,3,4,5
       response leader 1 e0.2 replicas 4,5,6,1,2,3 isr 1,2,3,4,5 adding 4,5,6 removing 1,2,3
     > isr orders-0 1,2,3,4,5,6
       partition-change orders-0 replicas 4,5,6 adding none removing none isr 4,5,6 leader 4 directories
       response NEW_LEADER_ELECTED: broker 4 is the new leader
     > show orders-0
       orders-0 leader 4 e1.3 replicas 4,5,6 isr 4,5,6
     > reassigning
     > reassign orders-0 cancel
       response NO_REASSIGNMENT_IN_PROGRESS: orders-0 has no reassignment in progress"
    `);
  });

  it('can be cancelled or replaced', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3 4 5
        create orders 1,2,3
        reassign orders-0 1,2,4
        reassign orders-0 cancel
        show orders-0
        reassign orders-0 1,2,4
        isr orders-0 1,2
        reassign orders-0 1,2,5
        isr orders-0 1,2,5
        show orders-0
        reassign orders-0 5,1,2
        balance
        show orders-0`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3 4 5
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > reassign orders-0 1,2,4
       partition-change orders-0 replicas 1,2,4,3 adding 4 removing 3 directories
     > reassign orders-0 cancel
       partition-change orders-0 replicas 1,2,3 adding none removing none leader 1 directories
     > show orders-0
       orders-0 leader 1 e1.2 replicas 1,2,3 isr 1,2,3
     > reassign orders-0 1,2,4
       partition-change orders-0 replicas 1,2,4,3 adding 4 removing 3 directories
     > isr orders-0 1,2
       partition-change orders-0 isr 1,2
       response leader 1 e1.4 replicas 1,2,4,3 isr 1,2 adding 4 removing 3
     > reassign orders-0 1,2,5
       partition-change orders-0 replicas 1,2,5,3 adding 5 leader 1 directories
     > isr orders-0 1,2,5
       partition-change orders-0 replicas 1,2,5 adding none removing none isr 1,2,5 leader 1 directories
       response leader 1 e3.6 replicas 1,2,5 isr 1,2,5
     > show orders-0
       orders-0 leader 1 e3.6 replicas 1,2,5 isr 1,2,5
     > reassign orders-0 5,1,2
       partition-change orders-0 replicas 5,1,2 directories
     > balance
       partition-change orders-0 leader 5
     > show orders-0
       orders-0 leader 5 e4.8 replicas 5,1,2 isr 1,2,5"
    `);
  });

  it('is rejected if it is invalid, or changes the replication factor without permission', () => {
    expect(
      playCluster(`
        cluster 1 2 3
        create orders 1,2
        reassign orders-1 1,2
        reassign lines-0 1,2
        reassign orders-0 1,2,3
        reassign orders-0 1,9
        reassign orders-0 1,1
        reassign orders-0 2,1
        reassign orders-0 1,2,3 any-factor
        isr orders-0 1,2,3
        reassign orders-0 2 any-factor
        show orders-0`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > reassign orders-1 1,2
       response UNKNOWN_TOPIC_OR_PARTITION: There is no partition orders-1
     > reassign lines-0 1,2
       response UNKNOWN_TOPIC_OR_PARTITION: There is no partition lines-0
     > reassign orders-0 1,2,3
       response INVALID_REPLICATION_FACTOR: The replication factor would change from 2 to 3, which was not allowed
     > reassign orders-0 1,9
       response INVALID_REPLICA_ASSIGNMENT: Partition 0: there is no broker 9
     > reassign orders-0 1,1
       response INVALID_REPLICA_ASSIGNMENT: Partition 0: a broker is listed more than once
     > reassign orders-0 2,1
       partition-change orders-0 replicas 2,1 directories
     > reassign orders-0 1,2,3 any-factor
       partition-change orders-0 replicas 1,2,3 adding 3 directories
     > isr orders-0 1,2,3
       partition-change orders-0 adding none isr 1,2,3
       response leader 1 e0.3 replicas 1,2,3 isr 1,2,3
     > reassign orders-0 2 any-factor
       partition-change orders-0 replicas 2 isr 2 leader 2 directories
     > show orders-0
       orders-0 leader 2 e1.4 replicas 2 isr 2"
    `);
  });

  it('does not complete while too few replicas would stay in sync', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3 4
        create orders 1,2,3
        fence 1
        fence 2
        reassign orders-0 1,2,4
        isr orders-0 3,4
        show orders-0
        register 1
        heartbeat 1
        isr orders-0 3,4,1
        show orders-0`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3 4
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > fence 1
       partition-change orders-0 isr 2,3 leader 2
       broker-registration-change 1 fenced
     > fence 2
       partition-change orders-0 isr 3 elr 2 leader 3
       broker-registration-change 2 fenced
     > reassign orders-0 1,2,4
       partition-change orders-0 replicas 1,2,4,3 adding 4 removing 3 directories
     > isr orders-0 3,4
       partition-change orders-0 isr 3,4 elr none
       response leader 3 e2.4 replicas 1,2,4,3 isr 3,4 adding 4 removing 3
     > show orders-0
       orders-0 leader 3 e2.4 replicas 1,2,4,3 isr 3,4 adding 4 removing 3
     > register 1
       register-broker 1 epoch 19 rack null fenced
       response brokerEpoch 19
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > isr orders-0 3,4,1
       partition-change orders-0 replicas 1,2,4 adding none removing none isr 4,1 leader 1 directories
       response NEW_LEADER_ELECTED: broker 1 is the new leader
     > show orders-0
       orders-0 leader 1 e3.5 replicas 1,2,4 isr 4,1"
    `);
  });

  it('can be cancelled while the partition has no leader', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1
        reassign orders-0 1,2 any-factor
        fence 1
        show orders-0
        reassign orders-0 cancel
        show orders-0
        create lines 2
        register 1
        heartbeat 1
        reassign lines-0 2,1 any-factor
        isr lines-0 2,1`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1
       topic orders orders
       partition orders-0 replicas 1 isr 1 leader 1 e0
     > reassign orders-0 1,2 any-factor
       partition-change orders-0 replicas 1,2 adding 2 directories
     > fence 1
       partition-change orders-0 isr none elr 1 last leader 1 leader none
       broker-registration-change 1 fenced
     > show orders-0
       orders-0 leader none e1.2 replicas 1,2 isr none elr 1 last leader 1 adding 2
     > reassign orders-0 cancel
       partition-change orders-0 replicas 1 adding none leader none directories
     > show orders-0
       orders-0 leader none e2.3 replicas 1 isr none elr 1 last leader 1
     > create lines 2
       topic lines lines
       partition lines-0 replicas 2 isr 2 leader 2 e0
     > register 1
       partition-change orders-0 elr none
       register-broker 1 epoch 16 rack null fenced
       response brokerEpoch 16
     > heartbeat 1
       broker-registration-change 1 unfenced
       partition-change orders-0 isr 1 last leader none leader 1 recovering
       response isCaughtUp
     > reassign lines-0 2,1 any-factor
       partition-change lines-0 replicas 2,1 adding 1 directories
     > isr lines-0 2,1
       partition-change lines-0 adding none isr 2,1
       response leader 2 e0.2 replicas 2,1 isr 2,1"
    `);
  });
});
