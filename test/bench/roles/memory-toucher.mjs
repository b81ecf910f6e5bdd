// Touches `bytes` of memory, at most half of the free memory, and releases it by exiting.
//
// A virtual machine returns free memory to its host within seconds, and pays for each page that it takes back. Writes
// to the page cache are therefore several times faster right after files were deleted than twenty seconds later.
// Without this step, ingest throughput depends more on what ran before than on the broker.
import { freemem } from 'node:os';
import { args, sendToParent } from '../lib/measure.mjs';

const PIECE_BYTES = 2 ** 28;
const length = Math.floor(Math.min(args().bytes, freemem() / 2) / PIECE_BYTES);
const pieces = Array.from({ length }, () => Buffer.alloc(PIECE_BYTES, 1));
sendToParent({ bytes: pieces.length * PIECE_BYTES });
