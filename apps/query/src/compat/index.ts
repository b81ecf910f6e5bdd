export { EarlierQueries } from './earlier-queries.js';
export { UpgradedJobStore } from './upgraded-job-store.js';
