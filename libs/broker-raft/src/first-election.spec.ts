import { describe, expect, it } from '@jest/globals';
import { play } from '../test/script.js';

describe('a new quorum', () => {
  it('re-elects its first leader if that crashes before it has a follower, even with one voter down', () => {
    expect(
      play(`
        voters 1 2 3
        kill 1
        kill 2
        kill 3
        reformat 1
        reformat 2
        quietly start 1
        quietly start 2
        timeout 1
        deliver
        deliver
        deliver
        deliver
        crash 1
        crash 2
        drop
        quietly start 1
        quietly start 2
        quietly elapse 2000
        logs
        roles`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3
     > kill 1
     > kill 2
     > kill 3
     > reformat 1
     > reformat 2
     > quietly start 1
     > quietly start 2
     > timeout 1
       1 -> 2 pre-vote e0 log 0/e0
       1 -> 3 pre-vote e0 log 0/e0
       1 is prospective e0
     > deliver
       2 -> 1 yes
     > deliver
       1 persists e1 vote 1
       1 -> 2 vote e1 log 0/e0
       1 -> 3 vote e1 log 0/e0
       1 is candidate e1
     > deliver
       2 persists e1 vote 1
       2 -> 1 yes
       2 is unattached e1
     > deliver
       1 persists e1 vote 1 leader 1
       1 -> 2 begin-epoch e1
       1 -> 3 begin-epoch e1
       1 is leader e1
     > crash 1
     > crash 2
     > drop
     > quietly start 1
     > quietly start 2
     > quietly elapse 2000
     > logs
       1: leader 1/e3, voters 1+2+3/e3
       2: leader 1/e3, voters 1+2+3/e3
       3: 
     > roles
       1: leader e3, committed 2
       2: follower of 1 e3, committed 2
       3: down"
    `);
  });
});
