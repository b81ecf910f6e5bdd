/**
 * Tells a process that can follow the move of a queue from one of an earlier release. It ends the names of its connections
 * and starts its sender IDs. With each subscription to a log, it also subscribes to that name with this mark at the end.
 */
export const CURRENT_MARK = '~';
