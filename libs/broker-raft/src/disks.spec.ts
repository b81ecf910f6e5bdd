import { describe, expect, it } from '@jest/globals';
import { play } from '../test/script.js';

describe('a disk', () => {
  it('that is slow on the leader does not delay the commit if a majority syncs without it', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        slow 1
        propose 1 hello
        settle
        synced 1`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > slow 1
     > propose 1 hello
       1 appends 2:hello
       1 -> 2 2:hello, committed 2
       1 -> 3 2:hello, committed 2
     > settle
       2 appends 2:hello
       2 -> 1 fetch 3/e1
       3 appends 2:hello
       3 -> 1 fetch 3/e1
       1 -> 2 no records, committed 3
       1 -> 3 no records, committed 3
       1 commits up to 3
       1 completes the proposal at 2: NONE
       2 -> 1 fetch 3/e1
       2 commits up to 3
       3 -> 1 fetch 3/e1
       3 commits up to 3
     > synced 1"
    `);
  });

  it('that is slow on a follower delays its next fetch until the sync completes', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        slow 2
        slow 3
        propose 1 hello
        settle
        synced 3
        settle`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > slow 2
     > slow 3
     > propose 1 hello
       1 appends 2:hello
       1 -> 2 2:hello, committed 2
       1 -> 3 2:hello, committed 2
     > settle
       2 appends 2:hello
       3 appends 2:hello
     > synced 3
       3 -> 1 fetch 3/e1
     > settle
       1 -> 3 no records, committed 3
       1 commits up to 3
       1 completes the proposal at 2: NONE
       3 -> 1 fetch 3/e1
       3 commits up to 3"
    `);
  });

  it('that is slow on every follower makes the leader reject proposals beyond the uncommitted limit', () => {
    expect(
      play(`
        uncommitted-bytes 10
        voters 1 2 3
        quietly elapse 400
        slow 2
        slow 3
        propose 1 seven77
        propose 1 four
        propose 1 two
        quietly settle
        synced 2
        quietly settle
        propose 1 larger-than-ten
        propose 1 x
        quietly settle
        propose 1 x`),
    ).toMatchInlineSnapshot(`
     "> uncommitted-bytes 10
     > voters 1 2 3
     > quietly elapse 400
     > slow 2
     > slow 3
     > propose 1 seven77
       1 appends 2:seven77
       1 -> 2 2:seven77, committed 2
       1 -> 3 2:seven77, committed 2
     > propose 1 four
       1 completes the proposal: THROTTLING_QUOTA_EXCEEDED
     > propose 1 two
       1 appends 3:two
     > quietly settle
     > synced 2
       2 -> 1 fetch 3/e1
     > quietly settle
     > propose 1 larger-than-ten
       1 appends 4:larger-than-ten
       1 -> 2 4:larger-than-ten, committed 4
     > propose 1 x
       1 completes the proposal: THROTTLING_QUOTA_EXCEEDED
     > quietly settle
     > propose 1 x
       1 appends 5:x
       1 -> 2 5:x, committed 5"
    `);
  });

  it('that stalls for seconds on every follower delays commits but causes no election', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        slow 2
        slow 3
        propose 1 hello
        quietly settle
        elapse 300
        quietly elapse 5000
        roles
        synced 3
        settle`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > slow 2
     > slow 3
     > propose 1 hello
       1 appends 2:hello
       1 -> 2 2:hello, committed 2
       1 -> 3 2:hello, committed 2
     > quietly settle
     > elapse 300
       2 -> 1 keep-alive 2/e1
       1 -> 2 no records, committed 2
       3 -> 1 keep-alive 2/e1
       1 -> 3 no records, committed 2
     > quietly elapse 5000
     > roles
       1: leader e1, committed 2
       2: follower of 1 e1, committed 2
       3: follower of 1 e1, committed 2
     > synced 3
       3 -> 1 fetch 3/e1
     > settle
       1 -> 3 no records, committed 3
       1 commits up to 3
       1 completes the proposal at 2: NONE
       3 -> 1 fetch 3/e1
       3 commits up to 3"
    `);
  });

  it('that was wiped and reuses its directory id cannot elect a leader that lacks committed records', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        isolate 3
        quietly propose 1 hello
        quietly settle
        crash 1
        crash 2
        reformat 2
        heal
        start 2
        quietly elapse 5000
        roles
        start 1
        quietly elapse 3000
        roles
        logs`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > isolate 3
     > quietly propose 1 hello
     > quietly settle
     > crash 1
     > crash 2
     > reformat 2
     > heal
     > start 2
     > quietly elapse 5000
     > roles
       1: down
       2: prospective e1, committed 0
       3: prospective e1, committed 2
     > start 1
       1 -> 2 end-epoch e1, successors 2 3
       1 -> 3 end-epoch e1, successors 2 3
       1 is resigned e1
     > quietly elapse 3000
     > roles
       1: leader e2, committed 4
       2: unattached e2, committed 0
       3: follower of 1 e2, committed 4
     > logs
       1: leader 1/e1, voters 1+2+3/e1, hello/e1, leader 1/e2
       2: 
       3: leader 1/e1, voters 1+2+3/e1, hello/e1, leader 1/e2"
    `);
  });

  it('that has lost acknowledged records keeps its replica from voting until it has caught up', () => {
    expect(
      play(`
        voters 1 2 3
        quietly elapse 400
        quietly propose 1 hello
        quietly settle
        crash 3
        damage 3 2
        crash 1
        start 3
        quietly elapse 3000
        roles
        start 1
        quietly elapse 3000
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > quietly elapse 400
     > quietly propose 1 hello
     > quietly settle
     > crash 3
     > damage 3 2
     > crash 1
     > start 3
       3 -> 1 fetch 2/e1
       3 is follower of 1 e1
     > quietly elapse 3000
     > roles
       1: down
       2: prospective e1, committed 3
       3: unattached e1, committed 0
     > start 1
       1 -> 2 end-epoch e1, successors 2 3
       1 -> 3 end-epoch e1, successors 2 3
       1 is resigned e1
     > quietly elapse 3000
     > roles
       1: follower of 2 e2, committed 4
       2: leader e2, committed 4
       3: follower of 2 e2, committed 4"
    `);
  });
});

describe('a single voter', () => {
  it('leads immediately, and commits what it has synced', () => {
    expect(
      play(`
        voters 1
        slow 1
        propose 1 hello
        synced 1
        crash 1
        start 1
        logs
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1
       1 persists e1 vote 1 leader 1
       1 appends 0:leader 1 1:voters 1
       1 is leader e1
       1 commits up to 2
       1 is leader e1, ready
     > slow 1
     > propose 1 hello
       1 appends 2:hello
     > synced 1
       1 commits up to 3
       1 completes the proposal at 2: NONE
     > crash 1
     > start 1
       1 persists e2 vote 1 leader 1
       1 appends 3:leader 1
       1 is leader e2
       1 commits up to 4
       1 is leader e2, ready
     > logs
       1: leader 1/e1, voters 1/e1, hello/e1, leader 1/e2
     > roles
       1: leader e2, committed 4"
    `);
  });

  it('can add other voters', () => {
    expect(
      play(`
        voters 1
        observer 2
        quietly elapse 400
        add 1 2
        settle
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1
       1 persists e1 vote 1 leader 1
       1 appends 0:leader 1 1:voters 1
       1 is leader e1
       1 commits up to 2
       1 is leader e1, ready
     > observer 2
       2 -> 1 fetch 0/e0
     > quietly elapse 400
     > add 1 2
     > settle
       1 -> 2 FENCED_LEADER_EPOCH, 1 is leader in e1
       2 persists e1 leader 1
       2 -> 1 fetch 0/e0
       2 is follower of 1 e1
       1 -> 2 0:leader 1 1:voters 1, committed 2
       2 appends 0:leader 1 1:voters 1
       2 commits up to 2
       2 -> 1 fetch 2/e1
       1 appends 2:voters 1+2
       1 -> 2 2:voters 1+2, committed 2
       2 appends 2:voters 1+2
       2 -> 1 fetch 3/e1
       1 responds to add voter 2: ok
       1 -> 2 no records, committed 3
       1 commits up to 3
       2 -> 1 fetch 3/e1
       2 commits up to 3
     > roles
       1: leader e1, committed 3
       2: follower of 1 e1, committed 3"
    `);
  });
});
