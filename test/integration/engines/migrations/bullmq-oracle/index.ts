import { ADDING } from './adding.js';
import { FAILING } from './failing.js';
import { MANAGING } from './managing.js';
import { WORKING } from './working.js';

export const SCENARIOS = [...ADDING, ...WORKING, ...FAILING, ...MANAGING];
