import { pageOf, resolveLink } from './links.mjs';

/**
 * A markdown-it plugin that makes VitePress read a page as a Git host does.
 *
 * @param {import('vitepress').MarkdownRenderer} markdown
 * @returns {void}
 */
export function gitHostMarkdown(markdown) {
  markdown.core.ruler.push('repository-links', ({ tokens, env }) => {
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const link = resolveLink(env.relativePath, token.attrGet('href') ?? '');
      if (link !== undefined) token.attrSet('href', `/${encodeURI(pageOf(link.path))}${link.hash}`);
    }
  });

  const { rules } = markdown.renderer;
  // Vue would evaluate {{ … }} as an expression.
  for (const name of ['text', 'code_inline']) {
    const render = rules[name];
    rules[name] = (...args) => render(...args).replaceAll('{', '&#123;');
  }

  const { fence } = rules;
  rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index];
    if (info.trim() !== 'mermaid') return fence(tokens, index, ...rest);
    return `<MermaidDiagram source="${markdown.utils.escapeHtml(content)}" />`;
  };
}
