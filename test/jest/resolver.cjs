// Sources import each other as `./name.js`. A `moduleNameMapper` could map that too, but Jest caches only the results of
// a resolver, and would resolve every import again for each spec file.
module.exports = (specifier, options) =>
  options.defaultResolver(specifier.replace(/^(\.{1,2}\/.*)\.js$/, '$1'), options);
