import { relative } from 'node:path';
import { stripVTControlCharacters } from 'node:util';

const MAX_REASON_LENGTH = 300;

/**
 * Prints the skipped and the failed tests, then `N passed, N failed` as the last line. `npm run parts` parses this output.
 */
export default class SummaryReporter {
  onRunComplete(_contexts, results) {
    const { numPassedTests, numFailedTests, numPendingTests, numRuntimeErrorTestSuites, testResults } = results;
    const failed = numFailedTests + numRuntimeErrorTestSuites;
    const skipped = numPendingTests > 0 ? `, ${numPendingTests} skipped` : '';
    const isFiltered = process.argv.some((argument) => argument === '-t' || argument.startsWith('--testNamePattern'));
    const lines = isFiltered ? [] : testResults.flatMap(({ testResults: tests }) => skippedTests(tests));
    // Jest writes its own summary later, so wait until the process exits.
    process.once('exit', () => {
      for (const line of lines) process.stdout.write(`left out: ${line}\n`);
      for (const line of testResults.flatMap(failures)) process.stdout.write(`failed: ${line}\n`);
      process.stdout.write(`\n${numPassedTests} passed, ${failed} failed${skipped}\n`);
    });
  }
}

/** One line for each failed test of a file, and one for the file if it could not run. */
function failures({ testFilePath, testResults: tests, testExecError }) {
  const file = relative(process.cwd(), testFilePath);
  const lines = tests
    .filter(({ status }) => status === 'failed')
    .map(({ fullName, failureMessages }) => `${file}: ${fullName}: ${summarize(failureMessages.join(' '))}`);
  return testExecError
    ? [...lines, `${file}: ${summarize(testExecError.message || String(testExecError.stack))}`]
    : lines;
}

function summarize(reason) {
  return stripVTControlCharacters(reason).replaceAll(/\s+/g, ' ').slice(0, MAX_REASON_LENGTH);
}

/** The skipped tests of a file. A group that is skipped entirely takes one line, since its title gives the reason. */
function skippedTests(tests) {
  const groups = Map.groupBy(tests, ({ ancestorTitles }) => ancestorTitles[0]);
  return [...groups].flatMap(([group, members]) => {
    const pending = members.filter(({ status }) => status === 'pending');
    const isAllSkipped = group !== undefined && pending.length > 1 && pending.length === members.length;
    return isAllSkipped ? [`${group}: ${pending.length} tests`] : pending.map(({ fullName }) => fullName);
  });
}
