// The last leader epoch of each log, which a broker that shuts down adds to its checkpoint after the log's end.
import * as logEnds from './log-ends.mjs';

export const { write, inspectFiles, read } = logEnds;

export const expected = () => ({ ...logEnds.expected(), offsets: ['2', '2', '0'] });
