import { expect, it } from '@jest/globals';
import { resumeOffset } from './reader.js';

it.each([
  ['lost its start resumes at the new start', 500, 400, 380, 500],
  ['was truncated resumes at the first unfinished message', 350, 400, 300, 300],
  ['was truncated below the position resumes at the truncation point', 250, 400, 300, 250],
  ['was re-created resumes at offset 0', 0, 400, 300, 0],
])('a log that %s', (_, found, nextOffset, position, expected) => {
  expect(resumeOffset(found, nextOffset, position)).toBe(expected);
});
