export { conditionalProviders } from './conditional-providers.js';
