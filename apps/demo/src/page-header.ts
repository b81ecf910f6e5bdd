/** The address of each page, by its label in the header. */
export type PageLinks = Readonly<Record<'E-mails' | 'Inbox' | 'Queries' | 'Console', string>>;

/** The header's CSS. Its colors are copied from the console's `tokens.css`. */
const STYLE = `<style>
  .demo-header { display: flex; flex-wrap: wrap; align-items: center; gap: 0.4rem 1.5rem; padding: 0.6rem 1rem;
    font: 500 15px/1.5 system-ui, sans-serif; color: light-dark(#191d27, #e7eaf0);
    background: light-dark(#ffffff, #161920); border-bottom: 1px solid light-dark(#e3e6ec, #282d39); }
  .demo-header strong, .demo-header nav { display: flex; flex-wrap: wrap; align-items: center; gap: 0.5rem; }
  .demo-header a { padding: 0.3rem 0.7rem; border-radius: 6px; text-decoration: none; color: light-dark(#565e6e, #969eb0); }
  .demo-header a:hover, .demo-header a[aria-current] { color: light-dark(#414bce, #939cff); background: light-dark(#f0f2f6, #222733); }
</style>`;

const LOGO = `<svg width="26" height="26" viewBox="0 0 32 32" aria-hidden="true"><rect width="32" height="32" rx="8" fill="#4f5be7"/>
<path d="M7 11h18M16 11v13" stroke="#fff" stroke-width="2.6"/>
<g fill="#fff"><circle cx="7.5" cy="11" r="2.8"/><circle cx="24.5" cy="11" r="2.8"/><circle cx="16" cy="23.5" r="2.8"/></g></svg>`;

/**
 * Renders the header that the demo's pages share. Those pages have no login, so no link may contain the console's
 * token.
 */
export function pageHeader(links: PageLinks, current: keyof PageLinks): string {
  const anchors = Object.entries(links).map(
    ([label, url]) => `<a href="${url}"${label === current ? ' aria-current="page"' : ''}>${label}</a>`,
  );
  return `${STYLE}
<header class="demo-header"><strong>${LOGO}Trunkline demo</strong><nav aria-label="Demo">${anchors.join('')}</nav></header>`;
}
