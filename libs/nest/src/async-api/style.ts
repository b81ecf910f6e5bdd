import { Markup } from './markup.js';

/**
 * The style sheet is inlined so that the page works without internet access. It follows the system's light or dark
 * theme.
 */
export const STYLE = new Markup(`
:root { color-scheme: light dark; --ink: #1c2430; --soft: #55606e; --line: #d8dee6; --page: #fafbfc; --box: #fff; --mark: #0b62c4; }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e4e8ee; --soft: #9aa6b5; --line: #333c48; --page: #14181e; --box: #1b2129; --mark: #7db4f5; }
}
* { box-sizing: border-box; }
html { scroll-padding-top: 1rem; }
body { margin: 0; font: 16px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--page); }
main { max-width: 76rem; margin: 0 auto; padding: 2rem 1rem; display: grid; gap: 0 2.5rem; grid-template-columns: 16rem minmax(0, 1fr); }
header { grid-column: 1 / -1; margin-bottom: 1.5rem; }
h1 { margin: 0; }
h2 { margin: 0; font-size: 1.25rem; overflow-wrap: anywhere; }
h3 { margin: 1.2rem 0 0.4rem; font-size: 1rem; }
p { margin: 0.2rem 0; }
a { color: var(--mark); }
code, pre { font: 0.875rem/1.5 ui-monospace, monospace; }
.soft { color: var(--soft); }
nav { position: sticky; top: 1rem; align-self: start; max-height: calc(100vh - 2rem); overflow-y: auto; }
nav h2 { font-size: 0.875rem; color: var(--soft); margin-top: 1rem; }
nav h2:first-child { margin-top: 0; }
nav ul { list-style: none; margin: 0.3rem 0; padding: 0; }
nav li { overflow-wrap: anywhere; padding: 0.1rem 0; }
section { background: var(--box); border: 1px solid var(--line); border-radius: 6px; padding: 1rem 1.2rem; margin-bottom: 1.2rem; }
section:target { border-color: var(--mark); }
.wide { overflow-x: auto; }
table { border-collapse: collapse; width: 100%; }
th, td { text-align: left; vertical-align: top; padding: 0.35rem 1rem 0.35rem 0; border-bottom: 1px solid var(--line); }
th { font-weight: 600; font-size: 0.875rem; color: var(--soft); }
td code { white-space: nowrap; }
td:last-child { min-width: 10rem; }
pre { margin: 0; padding: 0.8rem 1rem; background: var(--page); border: 1px solid var(--line); border-radius: 6px; overflow-x: auto; }
@media (max-width: 48rem) { main { grid-template-columns: minmax(0, 1fr); } nav { position: static; max-height: none; margin-bottom: 1.5rem; } }
`);
