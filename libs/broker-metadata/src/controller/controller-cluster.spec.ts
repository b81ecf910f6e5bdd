import { describe, expect, it } from '@jest/globals';
import { playCluster } from '../../test/play-cluster.js';

describe('a controller of several brokers', () => {
  it('unfences a broker once it has applied its registration, and gives each incarnation its own epoch', () => {
    expect(
      playCluster(`
        register 1
        heartbeat 1 behind
        heartbeat 1 fence
        heartbeat 1
        heartbeat 1
        register 1 again
        register 1
        heartbeat 1 stale`),
    ).toMatchInlineSnapshot(`
     "> register 1
       feature-level metadata.version 30
       feature-level eligible.leader.replicas.version 1
       config 4/ min.insync.replicas=1
       register-broker 1 epoch 3 rack null fenced
       response brokerEpoch 3
     > heartbeat 1 behind
       response isFenced
     > heartbeat 1 fence
       response isCaughtUp isFenced
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > heartbeat 1
       response isCaughtUp
     > register 1 again
       register-broker 1 epoch 3 rack null
       response brokerEpoch 3
     > register 1
       rejected DUPLICATE_BROKER_REGISTRATION: another process is registered as broker 1 and has an active session; if it was this broker's previous run, wait until that session expires
     > heartbeat 1 stale
       rejected STALE_BROKER_EPOCH: broker 1 has epoch 3, not 0"
    `);
  });

  it('fails over to an in-sync replica when the leader dies, and readmits the old leader once it has caught up', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3
        create orders 1,2,3
        at 100
        lost 1
        at 300
        expire
        at 400
        expire
        show orders-0
        register 1
        heartbeat 1
        isr orders-0 2,3,1
        balance
        show orders-0`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2,3
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
     > at 100
     > lost 1
     > at 300
     > expire
     > at 400
     > expire
       partition-change orders-0 isr 2,3 leader 2
       broker-registration-change 1 fenced
     > show orders-0
       orders-0 leader 2 e1.1 replicas 1,2,3 isr 2,3
     > register 1
       register-broker 1 epoch 13 rack null fenced
       response brokerEpoch 13
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > isr orders-0 2,3,1
       partition-change orders-0 isr 2,3,1
       response leader 2 e1.2 replicas 1,2,3 isr 2,3,1
     > balance
       partition-change orders-0 leader 1
     > show orders-0
       orders-0 leader 1 e2.3 replicas 1,2,3 isr 2,3,1"
    `);
  });

  it('keeps the last in-sync replicas eligible when they die, and elects one that returns after a clean shutdown', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3
        create orders 1,2,3
        fence 1
        fence 2
        show orders-0
        fence 3
        show orders-0
        register 1
        heartbeat 1
        show orders-0
        register 2 clean
        heartbeat 2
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
     > show orders-0
       orders-0 leader 3 e2.2 replicas 1,2,3 isr 3 elr 2
     > fence 3
       partition-change orders-0 isr none elr 2,3 last leader 3 leader none
       broker-registration-change 3 fenced
     > show orders-0
       orders-0 leader none e3.3 replicas 1,2,3 isr none elr 2,3 last leader 3
     > register 1
       register-broker 1 epoch 17 rack null fenced
       response brokerEpoch 17
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > show orders-0
       orders-0 leader none e3.3 replicas 1,2,3 isr none elr 2,3 last leader 3
     > register 2 clean
       register-broker 2 epoch 19 rack null fenced
       response brokerEpoch 19
     > heartbeat 2
       broker-registration-change 2 unfenced
       partition-change orders-0 isr 2 elr 3 last leader none leader 2
       response isCaughtUp
     > show orders-0
       orders-0 leader 2 e4.4 replicas 1,2,3 isr 2 elr 3"
    `);
  });

  it('waits for the last known leader when no replica is eligible', () => {
    expect(
      playCluster(
        `
        cluster 1 2
        create orders 1,2
        fence 2
        fence 1
        show orders-0
        register 1
        register 2
        heartbeat 2
        show orders-0
        elect preferred orders-0
        heartbeat 1
        unclean-round
        show orders-0
        isr orders-0 1,2 recovering
        isr orders-0 1,2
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
     > fence 1
       partition-change orders-0 isr none elr 2,1 last leader 1 leader none
       broker-registration-change 1 fenced
     > show orders-0
       orders-0 leader none e1.2 replicas 1,2 isr none elr 2,1 last leader 1
     > register 1
       partition-change orders-0 elr 2
       register-broker 1 epoch 14 rack null fenced
       response brokerEpoch 14
     > register 2
       partition-change orders-0 elr none last leader 1,2
       register-broker 2 epoch 16 rack null fenced
       response brokerEpoch 16
     > heartbeat 2
       broker-registration-change 2 unfenced
       response isCaughtUp
     > show orders-0
       orders-0 leader none e1.4 replicas 1,2 isr none last leader 1,2
     > elect preferred orders-0
       response PREFERRED_LEADER_NOT_AVAILABLE: broker 1 is not online and in sync
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > unclean-round
       partition-change orders-0 isr 1 leader 1 recovering
     > show orders-0
       orders-0 leader 1 e2.5 replicas 1,2 isr 1 last leader 1,2 recovering
     > isr orders-0 1,2 recovering
       response INVALID_REQUEST: The ISR cannot grow while the leader is recovering from an unclean election
     > isr orders-0 1,2
       partition-change orders-0 isr 1,2 last leader none recovered
       response leader 1 e2.6 replicas 1,2 isr 1,2
     > show orders-0
       orders-0 leader 1 e2.6 replicas 1,2 isr 1,2"
    `);
  });

  it('elects a replica with a blank disk only if an unclean election names the partition', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2
        fence 2
        fence 1
        register 1 blank
        heartbeat 1
        register 2
        heartbeat 2
        show orders-0
        fence 2
        elect unclean all
        show orders-0
        elect unclean orders-0
        register 2
        heartbeat 2
        isr orders-0 2,1
        show orders-0`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > fence 2
       partition-change orders-0 isr 1
       broker-registration-change 2 fenced
     > fence 1
       partition-change orders-0 isr none elr 1 last leader 1 leader none
       broker-registration-change 1 fenced
     > register 1 blank
       partition-change orders-0 elr none
       register-broker 1 epoch 14 rack null fenced
       response brokerEpoch 14
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > register 2
       register-broker 2 epoch 16 rack null fenced
       response brokerEpoch 16
     > heartbeat 2
       broker-registration-change 2 unfenced
       response isCaughtUp
     > show orders-0
       orders-0 leader none e1.3 replicas 1,2 isr none last leader 1
     > fence 2
       broker-registration-change 2 fenced
     > elect unclean all
       response ELIGIBLE_LEADERS_NOT_AVAILABLE: none of its replicas is online with its data: 1,2
     > show orders-0
       orders-0 leader none e1.3 replicas 1,2 isr none last leader 1
     > elect unclean orders-0
       partition-change orders-0 isr 1 last leader none leader 1 recovering directories
     > register 2
       register-broker 2 epoch 20 rack null fenced
       response brokerEpoch 20
     > heartbeat 2
       broker-registration-change 2 unfenced
       response isCaughtUp
     > isr orders-0 2,1
       partition-change orders-0 isr 2,1 recovered
       response leader 1 e2.5 replicas 1,2 isr 2,1
     > show orders-0
       orders-0 leader 1 e2.5 replicas 1,2 isr 2,1"
    `);
  });

  it('runs unclean elections only for topics that enable them', () => {
    expect(
      playCluster(`
        cluster 1 2
        create orders 1,2
        create clicks 1,2
        isr orders-0 1
        isr clicks-0 1
        set clicks unclean.leader.election.enable true
        fence 1
        set orders unclean.leader.election.enable true
        show orders-0
        unclean-round`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2
     > create orders 1,2
       topic orders orders
       partition orders-0 replicas 1,2 isr 1,2 leader 1 e0
     > create clicks 1,2
       topic clicks clicks
       partition clicks-0 replicas 1,2 isr 1,2 leader 1 e0
     > isr orders-0 1
       partition-change orders-0 isr 1
       response leader 1 e0.1 replicas 1,2 isr 1
     > isr clicks-0 1
       partition-change clicks-0 isr 1
       response leader 1 e0.1 replicas 1,2 isr 1
     > set clicks unclean.leader.election.enable true
       config 2/clicks unclean.leader.election.enable=true
     > fence 1
       partition-change orders-0 isr none elr 1 last leader 1 leader none
       partition-change clicks-0 isr 2 leader 2 recovering
       broker-registration-change 1 fenced
     > set orders unclean.leader.election.enable true
       config 2/orders unclean.leader.election.enable=true
     > show orders-0
       orders-0 leader none e1.2 replicas 1,2 isr none elr 1 last leader 1
     > unclean-round
       partition-change orders-0 isr 2 elr none last leader none leader 2 recovering"
    `);
  });

  it('keeps every partition led during a rolling restart', () => {
    expect(
      playCluster(
        `
        cluster 1 2 3
        create orders 1,2,3 2,3,1
        heartbeat 1 stop
        heartbeat 1 stop
        heartbeat 2
        heartbeat 1 stop
        heartbeat 3
        heartbeat 1 stop
        register 1 clean
        heartbeat 1
        isr orders-0 2,3,1
        isr orders-1 2,3,1
        balance
        heartbeat 3 stop`,
        { 'min.insync.replicas': '2' },
      ),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create orders 1,2,3 2,3,1
       topic orders orders
       partition orders-0 replicas 1,2,3 isr 1,2,3 leader 1 e0
       partition orders-1 replicas 2,3,1 isr 2,3,1 leader 2 e0
     > heartbeat 1 stop
       partition-change orders-0 isr 2,3 leader 2
       partition-change orders-1 isr 2,3
       broker-registration-change 1 is shutting down
       response isCaughtUp inControlledShutdown
     > heartbeat 1 stop
       response isCaughtUp inControlledShutdown
     > heartbeat 2
       response isCaughtUp
     > heartbeat 1 stop
       response isCaughtUp inControlledShutdown
     > heartbeat 3
       response isCaughtUp
     > heartbeat 1 stop
       broker-registration-change 1 fenced
       response isCaughtUp isFenced shouldShutDown
     > register 1 clean
       register-broker 1 epoch 16 rack null fenced
       response brokerEpoch 16
     > heartbeat 1
       broker-registration-change 1 unfenced
       response isCaughtUp
     > isr orders-0 2,3,1
       partition-change orders-0 isr 2,3,1
       response leader 2 e1.2 replicas 1,2,3 isr 2,3,1
     > isr orders-1 2,3,1
       partition-change orders-1 isr 2,3,1
       response leader 2 e0.2 replicas 2,3,1 isr 2,3,1
     > balance
       partition-change orders-0 leader 1
     > heartbeat 3 stop
       partition-change orders-0 isr 2,1
       partition-change orders-1 isr 2,1
       broker-registration-change 3 fenced
       response isCaughtUp isFenced shouldShutDown"
    `);
  });
});
