import { outdatedPages, readProofs, writeProofs } from './matrix.ts';

const ENGINE = 'the engine ';
const CLAIMS = 'claims ';

/**
 * Records each engine's conformance results for the table in docs/engines.md. In CI it writes nothing, and fails if a
 * recorded result was lost; new results are recorded by the next run outside CI.
 */
export default class ProofReporter {
  #error;

  onRunComplete(_contexts, { testResults }) {
    const known = readProofs();
    const found = Object.fromEntries(testResults.flatMap(({ testResults: tests }) => proofOf(tests)));
    const changed = Object.keys(found).filter((engine) => !isSame(found[engine], known[engine]));
    if (changed.length === 0 && outdatedPages(known).length === 0) return;
    if (process.env.CI) {
      const lost = changed.filter((engine) => isLess(found[engine], known[engine]));
      if (lost.length === 0) return;
      const message = `${lost.join('; ')}: the suite no longer passes everything recorded in test/conformance/proved.json`;
      this.#error = new Error(message);
      process.stdout.write(`${message}; run it without CI in the environment, and commit what it writes\n`);
      return;
    }
    writeProofs({ ...known, ...found });
    process.stdout.write(
      `${changed.join('; ') || 'guarantees'}: updated test/conformance/proved.json and the manual's tables\n`,
    );
  }

  /** Jest fails the run for this error, but does not print it. */
  getLastError() {
    return this.#error;
  }
}

/** The engine's name and results, if the file ran the whole suite without failed or skipped tests. */
function proofOf(tests) {
  const engine = tests[0]?.ancestorTitles.find((title) => title.startsWith(ENGINE));
  const claim = tests.find(({ title }) => title.startsWith(CLAIMS));
  if (engine === undefined || claim === undefined || tests.some(({ status }) => status !== 'passed')) return [];
  const sections = tests.map(({ ancestorTitles }) => ancestorTitles[ancestorTitles.indexOf(engine) + 1]);
  const passed = [...new Set(sections.filter((section) => section !== undefined))]
    .toSorted((left, right) => (left < right ? -1 : 1))
    .join(', ');
  return [[engine.slice(ENGINE.length), { claims: claim.title.slice(CLAIMS.length), passed }]];
}

function isSame(proof, known) {
  return proof.claims === known?.claims && proof.passed === known?.passed;
}

/** Whether a recorded claim or section is missing. */
function isLess(proof, known = { claims: '', passed: '' }) {
  const lacks = (now, before) => before.split(', ').some((each) => each !== '' && !now.split(', ').includes(each));
  return lacks(proof.claims, known.claims) || lacks(proof.passed, known.passed);
}
