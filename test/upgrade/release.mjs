// Runs the code of a released commit without installing it: the sources come from the git history, and esbuild bundles
// them. Third-party packages come from this checkout's node_modules.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, existsSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { JOBS_MODULE, embedLua } from '../../scripts/embed-lua.mjs';
import { LAST_RELEASE, RENAMED_LIBS } from './commits.mjs';

export * from './commits.mjs';

export const REPOSITORY = fileURLToPath(new URL('../..', import.meta.url));

/** The reason why `commit` cannot be read, as in a shallow clone; undefined if it can. */
export function whyUnavailable(commit = LAST_RELEASE) {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: REPOSITORY });
  return status === 0 ? undefined : `commit ${commit} is not in this clone: git fetch --unshallow`;
}

/** Maps each package entry, such as `@trunkline/nest/testing` or `trunkline/redis`, to its source file, also under its current name. */
function packageEntries(root) {
  const entries = new Map();
  const libs = readdirSync(join(root, 'libs')).sort();
  for (const folder of [...libs.map((name) => join(root, 'libs', name)), root]) {
    const manifest = join(folder, 'package.json');
    if (!existsSync(manifest)) continue;
    const { name, exports = {} } = JSON.parse(readFileSync(manifest, 'utf8'));
    const currentName = name.replace(/(?<=^@trunkline\/).*/, (lib) => RENAMED_LIBS[lib] ?? lib);
    for (const [subpath, { 'trunkline-source': source }] of Object.entries(exports)) {
      if (source === undefined) continue;
      for (const each of [name, currentName]) entries.set(each + subpath.slice(1), join(folder, source));
    }
  }
  return entries;
}

/** One version of the sources, and a temporary directory for its bundles. Call `close()` to remove the directory. */
export class SourceTree {
  #directory = mkdtempSync(join(tmpdir(), 'trunkline-source-'));
  #bundles = 0;
  root = REPOSITORY;

  constructor() {
    symlinkSync(join(REPOSITORY, 'node_modules'), join(this.#directory, 'node_modules'));
    // A bundle finds packages as a file in test/ does. The programs of the peers need those of test/package.json.
    mkdirSync(join(this.#directory, 'bundles'));
    symlinkSync(join(REPOSITORY, 'test/node_modules'), join(this.#directory, 'bundles/node_modules'));
  }

  /** The working tree, uncommitted changes included. */
  static current() {
    embedLua();
    return new SourceTree();
  }

  static released(commit = LAST_RELEASE) {
    const reason = whyUnavailable(commit);
    if (reason !== undefined) throw new Error(reason);
    const tree = new SourceTree();
    tree.root = tree.#directory;
    const paths = ['libs', 'apps', 'package.json', 'tsconfig.json'];
    const input = execFileSync('git', ['archive', commit, ...paths], { cwd: REPOSITORY, maxBuffer: 1 << 28 });
    execFileSync('tar', ['-x', '-C', tree.root], { input });
    // Up to 4f906778, the module is in the history if the release needs it.
    if (!existsSync(join(tree.root, JOBS_MODULE))) embedLua(tree.root);
    return tree;
  }

  /**
   * Bundles the program at the absolute path `entry` with this version of every `@trunkline/*` import, and returns the
   * path of an ES module. esbuild emits no decorator metadata, so a Nest program needs explicit `@Inject()`.
   */
  bundle(entry) {
    return this.#build({ entryPoints: [entry] });
  }

  /** Bundles this version's `trunkline-broker` command and returns the path of the script. */
  bundleBroker() {
    return this.#bundleApp('broker');
  }

  /** Bundles this version's `trunkline` command and returns the path of the script. */
  bundleCli() {
    return this.#bundleApp('cli');
  }

  close() {
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #bundleApp(name) {
    const contents = `import { main } from './apps/${name}/src/main.ts'; main();`;
    return this.#build({ stdin: { contents, resolveDir: this.root } });
  }

  async #build(input) {
    const outfile = join(this.#directory, 'bundles', `${++this.#bundles}.mjs`);
    // The links in node_modules always lead to the working tree, so workspace packages are resolved explicitly.
    const entries = packageEntries(this.root);
    const resolvePackage = ({ path, kind }) => {
      if (kind === 'entry-point') return undefined;
      if (entries.has(path)) return { path: entries.get(path) };
      if (!/^@?trunkline(\/|$)/.test(path)) return { path, external: true };
      return { errors: [{ text: `${path} is not a package entry in ${this.root}` }] };
    };
    await build({
      ...input,
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      target: 'es2023',
      logLevel: 'silent',
      plugins: [{ name: 'workspaces', setup: (hooks) => hooks.onResolve({ filter: /^[^./]/ }, resolvePackage) }],
    });
    return outfile;
  }
}
