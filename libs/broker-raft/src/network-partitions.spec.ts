import { describe, expect, it } from '@jest/globals';
import { play } from '../test/script.js';

describe('a partitioned leader', () => {
  it('truncates its uncommitted records at the point where the logs diverge', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        isolate 1
        propose 1 lost
        propose 1 lost-too
        quietly elapse 2400
        propose 3 kept
        quietly settle
        logs
        heal
        quietly elapse 200
        elapse 300
        logs`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > isolate 1
     > propose 1 lost
       1 appends 2:lost
       1 -> 2 2:lost, committed 2
       1 -> 3 2:lost, committed 2
     > propose 1 lost-too
       1 appends 3:lost-too
     > quietly elapse 2400
     > propose 3 kept
       3 appends 3:kept
       3 -> 2 3:kept, committed 3
     > quietly settle
     > logs
       1: leader 1/e1, voters 1+2+3/e1, lost/e1, lost-too/e1
       2: leader 1/e1, voters 1+2+3/e1, leader 3/e2, kept/e2
       3: leader 1/e1, voters 1+2+3/e1, leader 3/e2, kept/e2
     > heal
     > quietly elapse 200
     > elapse 300
       3 -> 2 no records, committed 4
       2 -> 3 fetch 4/e2
       1 -> 2 pre-vote e1 log 4/e1
       1 -> 3 pre-vote e1 log 4/e1
       2 -> 1 FENCED_LEADER_EPOCH, 3 is leader in e2
       3 -> 1 FENCED_LEADER_EPOCH, 3 is leader in e2
       1 persists e2 leader 3
       1 -> 3 fetch 4/e1
       1 is follower of 3 e2
       3 -> 1 diverging epoch e1 ends at 2
       1 truncates to 2
       1 -> 3 fetch 2/e1
       3 -> 1 2:leader 3 3:kept, committed 4
       1 appends 2:leader 3 3:kept
       1 commits up to 4
       1 -> 3 fetch 4/e2
     > logs
       1: leader 1/e1, voters 1+2+3/e1, leader 3/e2, kept/e2
       2: leader 1/e1, voters 1+2+3/e1, leader 3/e2, kept/e2
       3: leader 1/e1, voters 1+2+3/e1, leader 3/e2, kept/e2"
    `);
  });

  it('resigns when it receives no fetches from a majority', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        isolate 1
        quietly elapse 1600
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > isolate 1
     > quietly elapse 1600
     > roles
       1: resigned e1, committed 2
       2: follower of 3 e2, committed 3
       3: leader e2, committed 3"
    `);
  });
});

describe('a partitioned follower', () => {
  it('only requests pre-votes, starts no epoch and does not disrupt the quorum when it returns', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        isolate 3
        quietly elapse 5000
        roles
        heal
        drop
        quietly elapse 600
        elapse 400
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > isolate 3
     > quietly elapse 5000
     > roles
       1: leader e1, committed 2
       2: follower of 1 e1, committed 2
       3: prospective e1, committed 2
     > heal
     > drop
     > quietly elapse 600
     > elapse 400
       1 -> 2 no records, committed 2
       2 -> 1 fetch 2/e1
       3 -> 1 pre-vote e1 log 2/e1
       3 -> 2 pre-vote e1 log 2/e1
       1 -> 3 no, 1 is leader in e1
       2 -> 3 no, 1 is leader in e1
       3 -> 1 fetch 2/e1
       3 is follower of 1 e1
       1 -> 2 no records, committed 2
       2 -> 1 fetch 2/e1
     > roles
       1: leader e1, committed 2
       2: follower of 1 e1, committed 2
       3: follower of 1 e1, committed 2"
    `);
  });

  it('that is behind the log start fetches the snapshot in chunks, and then the rest of the log', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        isolate 3
        drop
        propose 1 one
        propose 1 two
        quietly settle
        snapshot 1
        propose 1 three
        quietly settle
        snapshot 1
        propose 1 four
        quietly settle
        heal
        elapse 1400
        logs
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > isolate 3
     > drop
     > propose 1 one
       1 appends 2:one
       1 -> 2 2:one, committed 2
       1 -> 3 2:one, committed 2
     > propose 1 two
       1 appends 3:two
     > quietly settle
     > snapshot 1
     > propose 1 three
       1 appends 4:three
       1 -> 2 4:three, committed 4
     > quietly settle
     > snapshot 1
       1 moves its log start to 4
     > propose 1 four
       1 appends 5:four
       1 -> 2 5:four, committed 5
     > quietly settle
     > heal
     > elapse 1400
       1 -> 2 no records, committed 6
       2 -> 1 fetch 6/e1
       1 -> 3 begin-epoch e1
       3 -> 1 ok
       1 -> 2 no records, committed 6
       2 -> 1 fetch 6/e1
       1 -> 2 no records, committed 6
       2 -> 1 fetch 6/e1
       1 -> 3 begin-epoch e1
       3 -> 1 ok
       3 -> 1 fetch 2/e1
       1 -> 3 needs snapshot 5/e1
       3 -> 1 fetch snapshot 5/e1 from 0
       1 -> 3 bytes 0-5 of 10
       3 writes 5 snapshot bytes at 0
       3 -> 1 fetch snapshot 5/e1 from 5
       1 -> 3 bytes 5-10 of 10
       3 writes 5 snapshot bytes at 5
       3 installs snapshot 5/e1
       3 -> 1 fetch 5/e1
       3 commits up to 5
       1 -> 3 5:four, committed 6
       3 appends 5:four
       3 commits up to 6
       3 -> 1 fetch 6/e1
       1 -> 2 no records, committed 6
       2 -> 1 fetch 6/e1
       1 -> 3 no records, committed 6
       3 -> 1 fetch 6/e1
     > logs
       1: (from 4) three/e1, four/e1
       2: leader 1/e1, voters 1+2+3/e1, one/e1, two/e1, three/e1, four/e1
       3: (from 5) four/e1
     > roles
       1: leader e1, committed 6
       2: follower of 1 e1, committed 6
       3: follower of 1 e1, committed 6"
    `);
  });

  it('rejects a corrupt snapshot, keeps its log and fetches the snapshot again', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        isolate 3
        drop
        propose 1 one
        quietly settle
        snapshot 1
        propose 1 two
        quietly settle
        snapshot 1
        quietly settle
        heal
        corrupt 3
        elapse 1100
        logs`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > isolate 3
     > drop
     > propose 1 one
       1 appends 2:one
       1 -> 2 2:one, committed 2
       1 -> 3 2:one, committed 2
     > quietly settle
     > snapshot 1
     > propose 1 two
       1 appends 3:two
       1 -> 2 3:two, committed 3
     > quietly settle
     > snapshot 1
       1 moves its log start to 3
     > quietly settle
     > heal
     > corrupt 3
     > elapse 1100
       1 -> 2 no records, committed 4
       2 -> 1 fetch 4/e1
       1 -> 3 begin-epoch e1
       3 -> 1 ok
       1 -> 2 no records, committed 4
       2 -> 1 fetch 4/e1
       1 -> 2 no records, committed 4
       2 -> 1 fetch 4/e1
       1 -> 3 begin-epoch e1
       3 -> 1 ok
       3 -> 1 fetch 2/e1
       1 -> 3 needs snapshot 4/e1
       3 -> 1 fetch snapshot 4/e1 from 0
       1 -> 3 bytes 0-5 of 10
       3 writes 5 snapshot bytes at 0
       3 -> 1 fetch snapshot 4/e1 from 5
       1 -> 3 bytes 5-10 of 10
       3 writes 5 snapshot bytes at 5
       3 installs snapshot 4/e1
       3 rejects the corrupt snapshot
       3 -> 1 fetch 2/e1
       1 -> 3 needs snapshot 4/e1
       3 -> 1 fetch snapshot 4/e1 from 0
       1 -> 3 bytes 0-5 of 10
       3 writes 5 snapshot bytes at 0
       3 -> 1 fetch snapshot 4/e1 from 5
       1 -> 3 bytes 5-10 of 10
       3 writes 5 snapshot bytes at 5
       3 installs snapshot 4/e1
       3 -> 1 fetch 4/e1
       3 commits up to 4
     > logs
       1: (from 3) two/e1
       2: leader 1/e1, voters 1+2+3/e1, one/e1, two/e1
       3: (from 4) "
    `);
  });
});
