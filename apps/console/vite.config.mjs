import { defineConfig } from 'vite';
import { iconPlugin } from './icon-plugin.mjs';

export default defineConfig({
  base: './', // The console can be mounted under any path.
  logLevel: 'warn',
  plugins: [iconPlugin],
  build: {
    target: ['chrome123', 'firefox120', 'safari17.5'], // The first versions with light-dark().
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    rolldownOptions: { checks: { pluginTimings: false, moduleLevelDirective: false } },
  },
});
