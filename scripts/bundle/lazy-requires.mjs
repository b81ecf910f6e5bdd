// The libs load packages lazily with `createRequire(import.meta.url)('name')`. webpack and rspack follow that form.
// esbuild follows only a plain `require`, so an app's bundle would lack those packages.

const LAZY_REQUIRE = /createRequire\(import\.meta\.url\)\("([^"]+)"\)/g;

/**
 * Adds a plain `require` as the fallback of each lazy load. In an ES module, only a bundler defines it. If that cannot
 * find the package either, it fails as the first attempt did. No line moves, so the source map stays valid.
 *
 * @param {string} code An ES module.
 * @param {readonly string[]} nativeAddons Left alone, because they cannot be bundled.
 * @returns {string}
 */
export function withBundlerFallbacks(code, nativeAddons) {
  return code.replaceAll(LAZY_REQUIRE, (load, name) => {
    if (nativeAddons.includes(name)) return load;
    const isUnavailable = `typeof require === "undefined" || String(second).includes('require of "${name}"')`;
    const fallback = `try { return require("${name}"); } catch (second) { throw ${isUnavailable} ? first : second; }`;
    return `(() => { try { return ${load}; } catch (first) { ${fallback} } })()`;
  });
}
