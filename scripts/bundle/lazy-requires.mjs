// The libs load packages lazily with `createRequire(import.meta.url)('name')`. webpack and rspack follow that form.
// esbuild follows only a plain `require`, and file tracers also a variable that holds the result of `createRequire`.

const LAZY_REQUIRE = /createRequire\(import\.meta\.url\)\((?:"([^"]+)"|(`[^`]+`))\)/g;
/** The same form in the CommonJS build. */
const COMMONJS_REQUIRE = /\(0, node_module\.createRequire\)\(require\("url"\)[^"]+\.href\)\("([^"]+)"\)/g;

/**
 * Adds a plain `require` as the fallback of each lazy load. In an ES module, only a bundler defines it. If that cannot
 * find the package either, it fails as the first attempt did. No line moves, so the source map stays valid.
 *
 * @param {string} code An ES module. In a CommonJS module, only the loads of native addons change.
 * @param {readonly string[]} nativeAddons They cannot be bundled, and neither can a package whose name is computed.
 * @returns {string}
 */
export function withBundlerFallbacks(code, nativeAddons) {
  const traceable = code.replaceAll(COMMONJS_REQUIRE, (load, name) =>
    nativeAddons.includes(name) ? unbundledLoad(`"${name}"`, 'require("node:module").createRequire(__filename)') : load,
  );
  return traceable.replaceAll(LAZY_REQUIRE, (load, name, computedName) => {
    if (name === undefined || nativeAddons.includes(name)) return unbundledLoad(computedName ?? `"${name}"`);
    const isUnavailable = `typeof require === "undefined" || String(second).includes('require of "${name}"')`;
    const fallback = `try { return require("${name}"); } catch (second) { throw ${isUnavailable} ? first : second; }`;
    return `(() => { try { return ${load}; } catch (first) { ${fallback} } })()`;
  });
}

/**
 * webpack and rspack drop the second branch before they look at it, and use Node's `require` in the first. File tracers
 * follow the second.
 *
 * @param {string} name An expression.
 * @param {string} [loader] An expression.
 * @returns {string}
 */
function unbundledLoad(name, loader = 'createRequire(import.meta.url)') {
  const inNode = `const load = ${loader}; return load(${name});`;
  return `(() => { if (typeof __webpack_require__ === "function") { return __non_webpack_require__(${name}); } else { ${inNode} } })()`;
}
