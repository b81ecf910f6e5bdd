// Uses `bytes` of memory, at most half of what is free, and gives it back by its end.
//
// A virtual machine hands free memory to its host within seconds, and pays for each page that it takes again: the same
// writes to the page cache ran at 3.5 GB/s right after files were deleted, and at 0.54 GB/s twenty seconds later. Without
// this, a rate of ingest says more of what ran before it than of the broker.
import { freemem } from 'node:os';
import { args, say } from '../lib/measure.mjs';

const PIECE_BYTES = 2 ** 28;
const length = Math.floor(Math.min(args().bytes, freemem() / 2) / PIECE_BYTES);
const pieces = Array.from({ length }, () => Buffer.alloc(PIECE_BYTES, 1));
say({ bytes: pieces.length * PIECE_BYTES });
