// The released commits. This file has no imports, so that the runner of parts can load it before `npm ci`.
export const FIRST_RELEASE = '90d6716';
export const SECOND_RELEASE = '73c9e56a';
export const THIRD_RELEASE = '4f906778';
export const FOURTH_RELEASE = '6f0c5a58';
export const FIFTH_RELEASE = '317fc5c8';
export const SIXTH_RELEASE = '4269eeb3';
export const SEVENTH_RELEASE = 'b346cae1';
export const EIGHTH_RELEASE = '1da9cb60';
export const NINTH_RELEASE = '8643dd02';
export const LAST_RELEASE = NINTH_RELEASE;
