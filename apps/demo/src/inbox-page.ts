import escapeHtml from 'escape-html';
import { LinkifyIt } from 'linkify-it';
import type { Mail, MailAttachment } from './mail.js';

const PAGE_MAILS = 50;

const links = new LinkifyIt({ fuzzyLink: false, fuzzyEmail: false });

/**
 * Renders the inbox as an HTML page without scripts, newest e-mail first. `count` is the number of all received
 * e-mails, including old ones that are no longer kept. `query` has the search `q` and the number of the `page`.
 */
export function inboxPage(mails: readonly Mail[], count: number, header: string, query: URLSearchParams): string {
  const total = count.toLocaleString('en');
  const kept = count > mails.length ? ` The newest ${mails.length.toLocaleString('en')} are kept.` : '';
  const q = query.get('q')?.trim() ?? '';
  const found = mails.filter(({ to, subject, text }) =>
    `${to}\n${subject}\n${text}`.toLowerCase().includes(q.toLowerCase()),
  );
  const pages = Math.ceil(found.length / PAGE_MAILS);
  const page = Math.max(1, Math.min(pages, Number.parseInt(query.get('page') ?? '') || 1));
  const [start, end] = [(page - 1) * PAGE_MAILS, Math.min(page * PAGE_MAILS, found.length)];
  const link = (text: string, target: number): string =>
    target < 1 || target > pages ? '' : ` <a href="/?q=${encodeURIComponent(q)}&amp;page=${target}">${text}</a>`;
  const pager = `<p>E-mails ${start + 1} to ${end} of ${found.length}.${link('Newer', page - 1)}${link('Older', page + 1)}</p>`;
  const shown = found
    .toReversed()
    .slice(start, end)
    .map(
      (mail) => `<article>
  <h2>${escapeHtml(mail.subject)}</h2>
  <p class="meta">to ${escapeHtml(mail.to)} &middot; from ${escapeHtml(mail.from)} &middot; <time datetime="${escapeHtml(mail.receivedAt)}">${escapeHtml(shortTime(mail.receivedAt))}</time></p>
  <pre>${linkedHtml(mail.text)}</pre>${mail.attachments.map(attachmentHtml).join('')}
</article>`,
    );
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Inbox (${total})</title>
<style>
  :root { color-scheme: light dark; color: light-dark(#191d27, #e7eaf0); background: light-dark(#f6f7f9, #0e1015); }
  body { font: 16px/1.5 system-ui, sans-serif; margin: 0; }
  main { max-width: 46rem; margin: 1.5rem auto; padding: 0 1rem; overflow-wrap: anywhere; }
  article { background: light-dark(#ffffff, #161920); border: 1px solid light-dark(#e3e6ec, #282d39); border-radius: 6px; padding: 0.5rem 1rem; margin: 1rem 0; }
  h2 { font-size: 1.1rem; margin: 0.3rem 0; }
  .meta { opacity: 0.75; font-size: 0.9rem; margin: 0; }
  input, button { font: inherit; }
  time { white-space: nowrap; }
  pre { white-space: pre-wrap; }
</style>
${header}
<main>
<h1>Inbox: ${total} ${count === 1 ? 'e-mail' : 'e-mails'}</h1>
<p>These e-mails were received over SMTP.${kept} Reload to see new ones, or get them as JSON from <a href="/mails">/mails</a>.</p>
<form role="search"><input type="search" name="q" aria-label="Search" placeholder="Recipient, subject or text" value="${escapeHtml(q)}"> <button>Search</button></form>
${pages > 0 ? pager + shown.join('\n') + pager : `<p>${q === '' ? 'Nothing yet. Place an order.' : 'No e-mail matches.'}</p>`}
</main>
</html>
`;
}

function attachmentHtml({ name, bytes, sha256 }: MailAttachment): string {
  return `
  <p class="meta" title="SHA-256 ${escapeHtml(sha256)}">attached: ${escapeHtml(name)}, ${bytes.toLocaleString('en')} bytes</p>`;
}

/** `2026-11-22 21:37:55 UTC` */
function shortTime(iso: string): string {
  return `${iso.slice(0, 19).replace('T', ' ')} UTC`;
}

function linkedHtml(text: string): string {
  let html = '';
  let end = 0;
  for (const { index, lastIndex, url, raw } of links.match(text) ?? []) {
    html += `${escapeHtml(text.slice(end, index))}<a href="${escapeHtml(url)}">${escapeHtml(raw)}</a>`;
    end = lastIndex;
  }
  return html + escapeHtml(text.slice(end));
}
