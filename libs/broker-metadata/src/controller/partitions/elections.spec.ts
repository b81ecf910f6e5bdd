import { describe, expect, it } from '@jest/globals';
import { playCluster } from '../../../test/play-cluster.js';

describe('ElectLeaders', () => {
  it('reports for each partition why no election took place', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2 2,1
        elect preferred orders-0 orders-7 lines-0
        elect unclean orders-0
        fence 1
        elect preferred orders-0
        elect preferred all
        fence 2
        elect unclean orders-0 orders-1
        register 1
        heartbeat 1
        elect unclean orders-0 orders-1
        isr orders-0 1`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2 2,1
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
       partition orders-1 replicas 2,1 isr 2,1 leader 2 e0
     > elect preferred orders-0 orders-7 lines-0
       response ELECTION_NOT_NEEDED: broker 1 is already the leader
       response UNKNOWN_TOPIC_OR_PARTITION: There is no partition orders-7
       response UNKNOWN_TOPIC_OR_PARTITION: There is no partition lines-0
     > elect unclean orders-0
       response ELECTION_NOT_NEEDED: broker 1 is already the leader
     > fence 1
       partition-change orders-0 isr 2 leader 2
       partition-change orders-1 isr 2
       broker-registration-change 1 fenced
     > elect preferred orders-0
       response PREFERRED_LEADER_NOT_AVAILABLE: broker 1 is not online and in sync
     > elect preferred all
       response PREFERRED_LEADER_NOT_AVAILABLE: broker 1 is not online and in sync
     > fence 2
       partition-change orders-0 isr none elr 2 last leader 2 leader none
       partition-change orders-1 isr none elr 2 last leader 2 leader none
       broker-registration-change 2 fenced
     > elect unclean orders-0 orders-1
       response ELIGIBLE_LEADERS_NOT_AVAILABLE: none of its replicas is online with its data: 1,2
       response ELIGIBLE_LEADERS_NOT_AVAILABLE: none of its replicas is online with its data: 2,1
     > register 1
       register-broker 1 epoch 16 rack null fenced
       response brokerEpoch 16
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > elect unclean orders-0 orders-1
       partition-change orders-0 isr 1 elr none last leader none leader 1 recovering
       partition-change orders-1 isr 1 elr none last leader none leader 1 recovering
     > isr orders-0 1
       partition-change orders-0 recovered
       response leader 1 e3.4 replicas 1,2 isr 1"
    `);
  });
});

describe('eligible leader replicas', () => {
  it('are cleared when min.insync.replicas changes, unless the ISR is empty', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3
        create orders 1,2
        create lines 1,2
        create clicks 3,2
        fence 2
        fence 3
        set lines min.insync.replicas 1
        set brokers min.insync.replicas 1
        set brokers min.insync.replicas 2
        show orders-0
        show clicks-0`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > create lines 1,2
       topic lines lines
       partition lines-0 replicas 1,2 isr 1,2 leader 1 e0
     > create clicks 3,2
       topic clicks clicks
       partition clicks-0 replicas 3,2 isr 3,2 leader 3 e0
     > fence 2
       partition-change orders-0 isr 1 elr 2
       partition-change lines-0 isr 1 elr 2
       partition-change clicks-0 isr 3 elr 2
       broker-registration-change 2 fenced
     > fence 3
       partition-change clicks-0 isr none elr 2,3 last leader 3 leader none
       broker-registration-change 3 fenced
     > set lines min.insync.replicas 1
       config 2/lines min.insync.replicas=1
       clear-elr lines
     > set brokers min.insync.replicas 1
       config 4/ min.insync.replicas=1
       clear-elr 
     > set brokers min.insync.replicas 2
       config 4/ min.insync.replicas=2
     > show orders-0
       orders-0 leader 1 e0.2 replicas 1,2 isr 1
     > show clicks-0
       clicks-0 leader none e1.2 replicas 3,2 isr none elr 2,3 last leader 3"
    `);
  });

  it('are cleared once the leader can commit alone', () => {
    expect(
      playCluster(`
        cluster 1 2 3
        create orders 1,2,3
        fence 1 2 3
        show orders-0
        register 2 clean
        heartbeat 2
        show orders-0
        fence 2
        show orders-0`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > fence 1 2 3
       partition-change orders-0 isr none elr 1,2,3 last leader 1 leader none
       broker-registration-change 1 fenced
       broker-registration-change 2 fenced
       broker-registration-change 3 fenced
     > show orders-0
       orders-0 leader none e1.1 replicas 1,2,3 isr none elr 1,2,3 last leader 1
     > register 2 clean
       register-broker 2 epoch 15 rack null fenced
       response brokerEpoch 15
     > heartbeat 2
       broker-registration-change 2 unfenced
       partition-change orders-0 isr 2 elr none last leader none leader 2
       response isCaughtUp
     > show orders-0
       orders-0 leader 2 e2.2 replicas 1,2,3 isr 2
     > fence 2
       partition-change orders-0 isr none elr 2 last leader 2 leader none
       broker-registration-change 2 fenced
     > show orders-0
       orders-0 leader none e3.3 replicas 1,2,3 isr none elr 2 last leader 2"
    `);
  });

  it('lose a broker whose clean shutdown proof is from an older epoch, as on a restored disk', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3
        create orders 1,2,3
        fence 1
        fence 2
        fence 3
        register 2 old-copy
        register 3 clean
        show orders-0`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > fence 1
       partition-change orders-0 isr 2,3 leader 2
       broker-registration-change 1 fenced
     > fence 2
       partition-change orders-0 isr 3 elr 2 leader 3
       broker-registration-change 2 fenced
     > fence 3
       partition-change orders-0 isr none elr 2,3 last leader 3 leader none
       broker-registration-change 3 fenced
     > register 2 old-copy
       partition-change orders-0 elr 3 last leader 3,2
       register-broker 2 epoch 18 rack null fenced
       response brokerEpoch 18
     > register 3 clean
       register-broker 3 epoch 19 rack null fenced
       response brokerEpoch 19
     > show orders-0
       orders-0 leader none e3.4 replicas 1,2,3 isr none elr 3 last leader 3,2"
    `);
  });

  it('lose a broker that is unregistered', () => {
    expect(
      playCluster(
        `
        cluster 1 2
        create orders 1,2
        fence 2
        unregister 2
        unregister 2
        show orders-0`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > fence 2
       partition-change orders-0 isr 1 elr 2
       broker-registration-change 2 fenced
     > unregister 2
       partition-change orders-0 elr none last leader 1,2
       unregister-broker 2
     > unregister 2
       rejected BROKER_ID_NOT_REGISTERED: Broker 2 is not registered
     > show orders-0
       orders-0 leader 1 e0.2 replicas 1,2 isr 1 last leader 1,2"
    `);
  });
});
