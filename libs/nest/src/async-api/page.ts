import type { AsyncApiDocument, AsyncApiMessage, AsyncApiOperation } from '@trunkline/bus';
import { declaredSchema } from './declared-schema.js';
import { exampleOf } from './example.js';
import { fieldsOf } from './fields.js';
import { type Markup, markup } from './markup.js';
import { STYLE } from './style.js';

const DIRECTIONS = { receive: 'Handled here', send: 'Sent from here' } as const;

/** Renders an AsyncAPI document as one HTML page that has no scripts and loads nothing from other hosts. */
export function pageOf(document: AsyncApiDocument, jsonHref: string): string {
  const { title, version, description } = document.info;
  const all = Object.values(document.operations);
  const groups = (['receive', 'send'] as const).map((action) => all.filter((entry) => entry.action === action));
  const page = markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}: messages</title>
<style>${STYLE}</style>
</head>
<body>
<main>
<header>
<h1>${title}</h1>
${description === undefined ? '' : markup`<p>${description}</p>`}
<p class="soft">Version ${version}. Machine-readable document: <a href="${jsonHref}">AsyncAPI ${document.asyncapi}</a></p>
</header>
<nav aria-label="Messages">${groups.map(contents)}</nav>
<div>
${all.length === 0 ? markup`<p>No message is handled or sent yet.</p>` : ''}
${groups.flat().map((operation) => section(document, operation))}
</div>
</main>
</body>
</html>
`;
  return page.text;
}

function contents(operations: readonly AsyncApiOperation[]): Markup | string {
  const [first] = operations;
  if (first === undefined) return '';
  const links = operations.map((operation) => {
    const name = nameOf(operation.channel);
    return markup`<li><a href="#${name}">${name}</a></li>`;
  });
  return markup`<h2>${DIRECTIONS[first.action]}</h2><ul>${links}</ul>`;
}

function section({ channels }: AsyncApiDocument, { channel, action, summary, reply }: AsyncApiOperation): Markup {
  const name = nameOf(channel);
  const [request] = Object.values(channels[name]?.messages ?? {});
  const kinds = Object.entries(channels[name]?.messages ?? {}).filter(([id]) => id.startsWith('kind.'));
  const responses = reply === undefined ? [] : Object.values(channels[nameOf(reply.channel)]?.messages ?? {});
  const [response] = responses;
  const errors = responses.flatMap((entry) =>
    entry.name === undefined ? [] : [markup`<li><code>${entry.name}</code></li>`],
  );
  return markup`<section id="${name}">
<h2>${name}</h2>
<p class="soft">${summary} ${DIRECTIONS[action]}.</p>
${request === undefined ? '' : message(reply === undefined ? 'Message' : 'Request', request)}
${kinds.map(([, kind]) => message(`Kind ${kind.name}`, kind))}
${response === undefined ? '' : message('Response', response)}
${errors.length === 0 ? '' : markup`<h3>Errors</h3><ul>${errors}</ul>`}
</section>
`;
}

function message(title: string, { contentType, payload }: AsyncApiMessage): Markup {
  const declared = declaredSchema(payload);
  const fields = fieldsOf(declared);
  const example = exampleOf(declared);
  const rows = fields.map(
    ({ path, type, isRequired, rules }) =>
      markup`<tr><td><code>${path === '' ? '(payload)' : path}</code></td><td><code>${type}</code></td><td>${isRequired ? 'yes' : 'no'}</td><td>${rules}</td></tr>`,
  );
  return markup`<h3>${title} <code class="soft">${contentType}</code></h3>
${
  fields.length === 0
    ? markup`<p class="soft">The contract does not describe this payload.</p>`
    : markup`<div class="wide"><table><thead><tr><th>Field</th><th>Type</th><th>Required</th><th>Rules</th></tr></thead><tbody>${rows}</tbody></table></div>`
}
${example === undefined ? '' : markup`<h3>${contentType.includes('json') ? 'Example' : 'Example, as JSON'}</h3><pre>${JSON.stringify(example, null, 2)}</pre>`}
`;
}

/** Extracts the channel name from a reference. */
function nameOf({ $ref }: { readonly $ref: string }): string {
  return $ref.slice('#/channels/'.length);
}
