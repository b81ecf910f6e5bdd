import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Application, Comment, CommentTag, Converter } from 'typedoc';
import { embedLua } from '../embed-lua.mjs';
import { SITE } from './folders.mjs';

const EVERYDAY_GROUP = 'Everyday names';
const EVERYDAY_NAMES = new Set(
  [
    ['TrunklineModule', 'Bus', 'Message', 'TrunklineHealthIndicator'],
    ['topic', 'queue', 'call', 'json', 'dto', 'schema'],
    ['Subscribe', 'Work', 'Respond', 'Schedule', 'cron', 'every'],
    ['exponential', 'Reject', 'RetryLater', 'TrunklineError'],
  ].flat(),
);

/** The import specifier of each public entry point, by its source file. @returns {Map<string, string>} */
function entryPoints() {
  const { name, exports } = JSON.parse(readFileSync('package.json', 'utf8'));
  const entries = Object.entries(exports).filter(([, target]) => target['trunkline-source'] !== undefined);
  return new Map(entries.map(([subpath, target]) => [resolve(target['trunkline-source']), name + subpath.slice(1)]));
}

/**
 * Writes TypeDoc's pages for the entry points in `exports`. Fails on a `{@link}` that names nothing.
 *
 * @param {string} folder
 * @returns {Promise<void>}
 */
export async function buildApiReference(folder) {
  embedLua();
  const specifiers = entryPoints();
  const app = await Application.bootstrap({
    name: 'Trunkline API',
    entryPoints: [...specifiers.keys()].map((file) => file.replaceAll('\\', '/')),
    // A name that several entry points export is documented under the first, which is `trunkline`.
    sortEntryPoints: false,
    tsconfig: `${SITE}/tsconfig.api.json`,
    skipErrorChecking: true, // `npm run types` does that.
    readme: 'none',
    includeVersion: true,
    navigationLinks: { Manual: '/' },
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    useFirstParagraphOfCommentAsSummary: true,
    groupOrder: [EVERYDAY_GROUP, '*'],
    validation: { notExported: false },
    logLevel: 'Warn',
  });
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    if (reflection.parent !== context.project) return;
    reflection.name = specifiers.get(resolve(context.getSymbolFromReflection(reflection).declarations[0].fileName));
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    const { children } = project.getChildByName(['trunkline']);
    for (const reflection of children.filter(({ name }) => EVERYDAY_NAMES.has(name))) {
      const comment = reflection.comment ?? reflection.signatures?.[0].comment ?? (reflection.comment = new Comment());
      comment.blockTags.push(new CommentTag('@group', [{ kind: 'text', text: EVERYDAY_GROUP }]));
    }
  });
  const project = await app.convert();
  if (project !== undefined) {
    app.validate(project);
    await app.generateDocs(project, folder);
  }
  if (app.logger.hasErrors() || app.logger.hasWarnings()) throw new Error('TypeDoc reported the problems above');
}
