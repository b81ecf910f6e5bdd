// What this library keeps for the queues of earlier releases. Other folders reach it only through this file.
export { decideQueueMove } from './queue-moves.js';
