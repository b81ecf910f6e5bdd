import { base } from './jest.base.mjs';

// `npm run test:types`: compiles test/examples and test/types, which takes too long for `npm test`.
export default { ...base, testMatch: ['<rootDir>/test/types/*.spec.ts'] };
