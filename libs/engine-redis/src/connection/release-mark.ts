/**
 * Tells a process that can follow the move of a queue from one of an earlier release. It is in the names of its connections
 * and starts its sender IDs. With each subscription to a log, it also subscribes to that name with this mark at the end.
 */
export const CURRENT_MARK = '~';

/** Ends the connection names of a process that also lets a moved queue leave the job store. 0.2.0 has only the mark. */
export const CONNECTION_MARK = `${CURRENT_MARK}3`;
