import { describe, expect, it } from '@jest/globals';
import { playCluster } from '../../../test/play-cluster.js';
import { play } from '../../../test/play.js';

describe('a cordoned broker', () => {
  it('gets no partitions of new topics until the cordon is lifted', () => {
    const transcript = play(`
      broker 1
      broker 2
      alter broker 1 cordoned.log.dirs=*
      create a:2:1
      create b:1:2
      alter broker 2 cordoned.log.dirs=*
      create c
      alter broker 1 cordoned.log.dirs=
      create d
      alter broker 1 cordoned.log.dirs=/data
      alter broker - cordoned.log.dirs=*`);
    expect(transcript.slice(transcript.indexOf('> create a'))).toMatchInlineSnapshot(`
     "> create a:2:1
       topic T1 a
       partition T1-0 replicas 2 isr 2 leader 2 e0
       partition T1-1 replicas 2 isr 2 leader 2 e0
       response a done
     > create b:1:2
       response b INVALID_REPLICATION_FACTOR: Replication factor 2 is larger than the number of brokers, 1
     > alter broker 2 cordoned.log.dirs=*
       config 4/2 cordoned.log.dirs=*
       response done
     > create c
       response c INVALID_REPLICATION_FACTOR: All brokers are cordoned
     > alter broker 1 cordoned.log.dirs=
       config 4/1 cordoned.log.dirs=
       response done
     > create d
       topic T2 d
       partition T2-0 replicas 1 isr 1 leader 1 e0
       response d done
     > alter broker 1 cordoned.log.dirs=/data
       response INVALID_REQUEST: cordoned.log.dirs must be * or empty; single directories cannot be cordoned
     > alter broker - cordoned.log.dirs=*
       response INVALID_REQUEST: cordoned.log.dirs can only be set for one broker"
    `);
  });

  it('keeps its replicas in a reassignment, and is assigned no others', () => {
    expect(
      playCluster(`
        cluster 1 2 3
        create a 1,2
        create b 2
        cordon 1
        reassign a-0 1,3
        reassign b-0 2,1
        create c 1`),
    ).toMatchInlineSnapshot(`
     "> cluster 1 2 3
     > create a 1,2
       topic a a
       partition a-0 replicas 1,2 isr 1,2 leader 1 e0
     > create b 2
       topic b b
       partition b-0 replicas 2 isr 2 leader 2 e0
     > cordon 1
       config 4/1 cordoned.log.dirs=*
     > reassign a-0 1,3
       partition-change a-0 replicas 1,3,2 adding 3 removing 2 directories
     > reassign b-0 2,1
       response INVALID_REPLICA_ASSIGNMENT: Partition 0: broker 1 is cordoned
     > create c 1
       response INVALID_REPLICA_ASSIGNMENT: Partition 0: broker 1 is cordoned"
    `);
  });
});
