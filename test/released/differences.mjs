// The examples of the last release that fail today, each with the reason for the break.

/**
 * @typedef {object} Difference
 * @property {string} test A part of the test's full name, or `the examples compile`.
 * @property {RegExp} error Any other failure of the test is unlisted.
 * @property {string} reason
 */

/** @type {readonly Difference[]} */
export const DIFFERENCES = [];
