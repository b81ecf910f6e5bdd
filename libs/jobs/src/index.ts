export * from './job-states.js';
