import { describe, expect, it } from '@jest/globals';
import { play } from '../../test/play.js';

describe('config changes', () => {
  it('alter single configs of a topic, and write no record for an unchanged value', () => {
    expect(
      play(`
        broker 1
        create t
        alter topic t retention.ms=5 segment.ms=6
        alter topic t retention.ms=5
        alter topic t cleanup.policy+=compact
        alter topic t cleanup.policy+=compact
        alter topic t cleanup.policy-=delete
        alter topic t retention.ms cleanup.policy
        alter topic t retention.ms+=5
        alter topic t retention.ms=5 retention.ms=6
        alter topic t min.compaction.lag.ms=+9 max.compaction.lag.ms=8
        alter topic u retention.ms=5
        alter topic - retention.ms=5`),
    ).toMatchInlineSnapshot(`
     "> broker 1
       feature-level metadata.version 30
       feature-level eligible.leader.replicas.version 1
       register-broker 1 epoch 2 rack null
       response {"brokerEpoch":2}
     > create t
       topic T1 t
       partition T1-0 replicas 1 isr 1 leader 1 e0
       response t done
     > alter topic t retention.ms=5 segment.ms=6
       config 2/t retention.ms=5
       config 2/t segment.ms=6
       response done
     > alter topic t retention.ms=5
       response done
     > alter topic t cleanup.policy+=compact
       config 2/t cleanup.policy=delete,compact
       response done
     > alter topic t cleanup.policy+=compact
       response done
     > alter topic t cleanup.policy-=delete
       config 2/t cleanup.policy=compact
       response done
     > alter topic t retention.ms cleanup.policy
       config 2/t retention.ms=null
       config 2/t cleanup.policy=null
       response done
     > alter topic t retention.ms+=5
       response INVALID_CONFIG: Config retention.ms is not a list, so it does not support append or subtract
     > alter topic t retention.ms=5 retention.ms=6
       response INVALID_REQUEST: Config retention.ms is listed more than once
     > alter topic t min.compaction.lag.ms=+9 max.compaction.lag.ms=8
       response INVALID_CONFIG: min.compaction.lag.ms (9) may not be larger than max.compaction.lag.ms (8)
     > alter topic u retention.ms=5
       response UNKNOWN_TOPIC_OR_PARTITION: There is no topic u
     > alter topic - retention.ms=5
       response INVALID_REQUEST: The resource name is empty; only brokers have a cluster-wide default"
    `);
  });

  it('replace all configs of a topic', () => {
    expect(
      play(`
        broker 1
        create t:1:1:retention.ms=5:segment.ms=6
        replace topic t segment.ms=6 flush.ms=1
        replace topic t
        replace topic t nope=1`),
    ).toMatchInlineSnapshot(`
     "> broker 1
       feature-level metadata.version 30
       feature-level eligible.leader.replicas.version 1
       register-broker 1 epoch 2 rack null
       response {"brokerEpoch":2}
     > create t:1:1:retention.ms=5:segment.ms=6
       topic T1 t
       partition T1-0 replicas 1 isr 1 leader 1 e0
       config 2/t retention.ms=5
       config 2/t segment.ms=6
       response t done
     > replace topic t segment.ms=6 flush.ms=1
       config 2/t retention.ms=null
       config 2/t flush.ms=1
       response done
     > replace topic t
       config 2/t segment.ms=null
       config 2/t flush.ms=null
       response done
     > replace topic t nope=1
       response INVALID_CONFIG: There is no config nope for this kind of resource"
    `);
  });

  it('alter dynamic broker configs, per broker and cluster-wide', () => {
    expect(
      play(`
        broker 1
        alter broker 1 log.retention.ms=5
        alter broker - log.retention.ms=6
        alter broker 1 num.partitions=1
        alter broker 1 num.partitions=2
        alter broker 1 log.segment.bytes=5
        alter broker 2 log.retention.ms=5
        alter broker x log.retention.ms=5`),
    ).toMatchInlineSnapshot(`
     "> broker 1
       feature-level metadata.version 30
       feature-level eligible.leader.replicas.version 1
       register-broker 1 epoch 2 rack null
       response {"brokerEpoch":2}
     > alter broker 1 log.retention.ms=5
       config 4/1 log.retention.ms=5
       response done
     > alter broker - log.retention.ms=6
       config 4/ log.retention.ms=6
       response done
     > alter broker 1 num.partitions=1
       response done
     > alter broker 1 num.partitions=2
       response INVALID_REQUEST: Config num.partitions is read-only while the broker runs; change the setting and restart the broker
     > alter broker 1 log.segment.bytes=5
       response INVALID_REQUEST: Invalid value 5 for configuration log.segment.bytes: must be at least 1048576
     > alter broker 2 log.retention.ms=5
       response INVALID_REQUEST: There is no broker 2
     > alter broker x log.retention.ms=5
       response INVALID_REQUEST: The name of a broker resource must be a broker id"
    `);
  });

  it('accept group configs before the group exists, within the broker’s limits', () => {
    expect(
      play(`
        alter group g consumer.session.timeout.ms=50000
        alter group g consumer.session.timeout.ms=5
        alter group g consumer.heartbeat.interval.ms=60000
        alter group g share.auto.offset.reset=by_duration:PT1H
        alter clientMetrics m match=client_id=a.*
        alter clientMetrics m match=foo
        alter brokerLogger 1 root=INFO`),
    ).toMatchInlineSnapshot(`
     "> alter group g consumer.session.timeout.ms=50000
       config 32/g consumer.session.timeout.ms=50000
       response done
     > alter group g consumer.session.timeout.ms=5
       response INVALID_CONFIG: consumer.session.timeout.ms must be at least group.consumer.min.session.timeout.ms (45000)
     > alter group g consumer.heartbeat.interval.ms=60000
       response INVALID_CONFIG: consumer.heartbeat.interval.ms must be at most group.consumer.max.heartbeat.interval.ms (15000)
     > alter group g share.auto.offset.reset=by_duration:PT1H
       config 32/g share.auto.offset.reset=by_duration:PT1H
       response done
     > alter clientMetrics m match=client_id=a.*
       config 16/m match=client_id=a.*
       response done
     > alter clientMetrics m match=foo
       response INVALID_CONFIG: Invalid value foo for configuration match: must contain pairs like client_id=a.*
     > alter brokerLogger 1 root=INFO
       response INVALID_REQUEST: Send logger levels to their own broker, with IncrementalAlterConfigs"
    `);
  });

  it('keep one min.insync.replicas for all brokers', () => {
    expect(
      play(`
        broker 1
        alter broker 1 min.insync.replicas=2
        alter broker 1 min.insync.replicas=1
        alter broker 1 min.insync.replicas
        alter broker - min.insync.replicas
        alter broker - min.insync.replicas=2
        replace broker - log.retention.ms=7000
        alter broker - min.insync.replicas
        replace broker 1 min.insync.replicas=2`),
    ).toMatchInlineSnapshot(`
     "> broker 1
       feature-level metadata.version 30
       feature-level eligible.leader.replicas.version 1
       register-broker 1 epoch 2 rack null
       response {"brokerEpoch":2}
     > alter broker 1 min.insync.replicas=2
       response INVALID_CONFIG: min.insync.replicas cannot be set per broker; set the cluster-wide default
     > alter broker 1 min.insync.replicas=1
       response done
     > alter broker 1 min.insync.replicas
       response done
     > alter broker - min.insync.replicas
       response done
     > alter broker - min.insync.replicas=2
       config 4/ min.insync.replicas=2
       response done
     > replace broker - log.retention.ms=7000
       config 4/ log.retention.ms=7000
       response done
     > alter broker - min.insync.replicas
       response INVALID_CONFIG: min.insync.replicas cannot be deleted once it is set cluster-wide; set another value
     > replace broker 1 min.insync.replicas=2
       response done"
    `);
  });
});
