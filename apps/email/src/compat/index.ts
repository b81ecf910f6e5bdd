export { UpgradedEmailQueue } from './upgraded-email-queue.js';
export { UpgradedNewsletters } from './upgraded-newsletters.js';
