import { describe, expect, it } from '@jest/globals';
import { play } from '../../test/group-script.js';

describe('a member without an id', () => {
  it('is issued one, and must rejoin with it within its session timeout', () => {
    expect(
      play(`
        join-v4 m1
        list
        join-v4 m1
        sync m1 m1=0
        join-v4 m2
        tick 5000
        heartbeat m1
        tick 5000
        join m2
        list`),
    ).toMatchInlineSnapshot(`
     "> join-v4 m1
       m1 <- join MEMBER_ID_REQUIRED m1-1
     > list
       g - Empty
     > join-v4 m1
       m1 <- joined as m1-1 generation 1 range leader m1-1 members m1-1
     > sync m1 m1=0
       writes group generation 1 range leader m1-1 m1-1=[0]
       m1 <- assignment [0]
     > join-v4 m2
       m2 <- join MEMBER_ID_REQUIRED m2-3
     > tick 5000
     > heartbeat m1
       m1 <- heartbeat NONE
     > tick 5000
     > join m2
       m2 <- join UNKNOWN_MEMBER_ID m2-3
     > list
       g consumer Stable"
    `);
  });

  it('delays a rebalance until its pending id expires', () => {
    expect(
      play(`
        join m1 rebalance=60000
        sync m1 m1=0
        join-v4 m2
        join m1
        tick 10000
        sync m1 m1=0
        join-v4 m3
        join-v4 m3`),
    ).toMatchInlineSnapshot(`
     "> join m1 rebalance=60000
       m1 <- joined as m1-1 generation 1 range leader m1-1 members m1-1
     > sync m1 m1=0
       writes group generation 1 range leader m1-1 m1-1=[0]
       m1 <- assignment [0]
     > join-v4 m2
       m2 <- join MEMBER_ID_REQUIRED m2-2
     > join m1
     > tick 10000
       at 10000 ms
       m1 <- joined as m1-1 generation 2 range leader m1-1 members m1-1
     > sync m1 m1=0
       writes group generation 2 range leader m1-1 m1-1=[0]
       m1 <- assignment [0]
     > join-v4 m3
       m3 <- join MEMBER_ID_REQUIRED m3-4
     > join-v4 m3"
    `);
  });

  it('leaves no group behind if it never rejoins', () => {
    expect(
      play(`
        join-v4 m1
        list
        tick 10000
        list`),
    ).toMatchInlineSnapshot(`
     "> join-v4 m1
       m1 <- join MEMBER_ID_REQUIRED m1-1
     > list
       g - Empty
     > tick 10000
     > list"
    `);
  });

  it('is rejected while too many ids are pending or the group is full', () => {
    expect(
      play(`
        config pending=2 max=2
        join-v4 m1
        join-v4 m2
        join-v4 m3
        join m1
        join m2
        join m1
        join-v4 m3
        leave m2
        join-v4 m3`),
    ).toMatchInlineSnapshot(`
     "> config pending=2 max=2
     > join-v4 m1
       m1 <- join MEMBER_ID_REQUIRED m1-1
     > join-v4 m2
       m2 <- join MEMBER_ID_REQUIRED m2-2
     > join-v4 m3
       m3 <- join COORDINATOR_NOT_AVAILABLE
     > join m1
       m1 <- joined as m1-1 generation 1 range leader m1-1 members m1-1
     > join m2
     > join m1
       m1 <- joined as m1-1 generation 2 range leader m1-1 members m1-1 m2-2
       m2 <- joined as m2-2 generation 2 range leader m1-1
     > join-v4 m3
       m3 <- join GROUP_MAX_SIZE_REACHED
     > leave m2
       m2 <- leave NONE
     > join-v4 m3
       m3 <- join MEMBER_ID_REQUIRED m3-8"
    `);
  });
});
