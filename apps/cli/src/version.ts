/** A constant, so that it survives bundling. scripts/version.mjs copies it from the root package.json. */
export const VERSION = '0.12.0';
