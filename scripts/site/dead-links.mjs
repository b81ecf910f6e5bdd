import { check } from 'linkinator';
import { serveSite } from './server.mjs';

/**
 * Follows every link of the built site, including those to headings. It does not request other sites.
 *
 * @returns {Promise<string[]>} One line for each dead link.
 */
export async function findDeadLinks() {
  const { url: root, close } = await serveSite(0);
  try {
    const linksToSkip = async (link) => !link.startsWith(root);
    // `retryErrors` repeats a request that got no response. A missing page still fails immediately.
    const options = { recurse: true, checkFragments: true, concurrency: 8, retryErrors: true, linksToSkip };
    const { links } = await check({ path: root, ...options });
    const dead = links.filter(({ state }) => state === 'BROKEN');
    return dead.map(({ parent, url }) => `${parent}: ${url}`.replaceAll(root, '/'));
  } finally {
    await close();
  }
}
