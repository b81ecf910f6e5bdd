/** A constant, so that it survives bundling. A test compares it with the version in the root package.json. */
export const VERSION = '0.1.0';
