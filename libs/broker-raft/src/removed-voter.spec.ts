import { describe, expect, it } from '@jest/globals';
import { play } from '../test/script.js';

describe('a voter that was removed while it was partitioned', () => {
  it('finds the leader although its own outdated voter set does not include it', () => {
    expect(
      play(`
        voters 1 2 3 4 5
        quietly elapse 500
        cut 1 2
        cut 1 4
        cut 1 5
        remove 1 4
        deliver
        kill 1
        drop
        isolate 3
        quietly elapse 3000
        roles
        heal
        cut 3 4
        quietly elapse 3000
        quietly remove 4 3
        quietly elapse 3000
        roles
        heal
        quietly elapse 3000
        roles
        logs`),
    ).toMatchInlineSnapshot(`
     "> voters 1 2 3 4 5
     > quietly elapse 500
     > cut 1 2
     > cut 1 4
     > cut 1 5
     > remove 1 4
       1 appends 2:voters 1+2+3+5
       1 -> 2 2:voters 1+2+3+5, committed 2
       1 -> 3 2:voters 1+2+3+5, committed 2
       1 -> 4 2:voters 1+2+3+5, committed 2
       1 -> 5 2:voters 1+2+3+5, committed 2
     > deliver
       3 appends 2:voters 1+2+3+5
       3 -> 1 fetch 3/e1
     > kill 1
     > drop
     > isolate 3
     > quietly elapse 3000
     > roles
       1: down
       2: follower of 4 e2, committed 3
       3: prospective e1, committed 2
       4: leader e2, committed 3
       5: follower of 4 e2, committed 3
     > heal
     > cut 3 4
     > quietly elapse 3000
     > quietly remove 4 3
     > quietly elapse 3000
     > roles
       1: down
       2: follower of 4 e2, committed 4
       3: prospective e2, committed 2
       4: leader e2, committed 4
       5: follower of 4 e2, committed 4
     > heal
     > quietly elapse 3000
     > roles
       1: down
       2: follower of 4 e2, committed 4
       3: observer, follower of 4 e2, committed 4
       4: leader e2, committed 4
       5: follower of 4 e2, committed 4
     > logs
       1: leader 1/e1, voters 1+2+3+4+5/e1, voters 1+2+3+5/e1
       2: leader 1/e1, voters 1+2+3+4+5/e1, leader 4/e2, voters 1+2+4+5/e2
       3: leader 1/e1, voters 1+2+3+4+5/e1, leader 4/e2, voters 1+2+4+5/e2
       4: leader 1/e1, voters 1+2+3+4+5/e1, leader 4/e2, voters 1+2+4+5/e2
       5: leader 1/e1, voters 1+2+3+4+5/e1, leader 4/e2, voters 1+2+4+5/e2"
    `);
  });
});
