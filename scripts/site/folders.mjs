// Relative to the repository, which is the working directory.
export const SITE = 'scripts/site';
export const OUTPUT = `${SITE}/dist`;
/** The input of VitePress: copies of the Markdown, and a page for each file or folder that it links to. */
export const PAGES = `${OUTPUT}/pages`;
/** The finished site, for the root of any static web server. */
export const HTML = `${OUTPUT}/html`;
