// The kinds of generated tables. Each returns its rows, with the heading first.
import { membersOf } from './declarations.mjs';

/** Options that get no row, because another row describes them. */
const COVERED_ELSEWHERE = {
  TrunklineModuleOptions: ['clock', 'random'],
  ModuleExtras: ['name'],
  StreamCallOptions: ['request', 'redeliver', 'errors'],
  UploadCallOptions: ['redeliver', 'errors'],
  ConsumingOptions: ['retry', 'idempotent'],
  JobListOptions: ['state'],
  NamedRate: ['by'],
};

const code = (text) => `\`${text}\``;

/** The member's TSDoc, without its examples and exceptions. */
function describe(owner, { name, doc }) {
  const description = doc.replace(/ ?@(example|throws) .*/, '');
  if (splitDefault(description).text === '') throw new Error(`${owner}.${name} needs a description in its TSDoc`);
  return description;
}

/** Splits a description at "Default:". */
function splitDefault(description) {
  const [, text, value] = /^(.*?) ?(?:Default: (.*?)\.?)?$/.exec(description);
  return { text, value: value ?? '' };
}

/** Each argument is `[SCOPE:][PREFIX.]INTERFACE`. A scope fills the column "For", and a prefix nests the options. */
function options(args) {
  const hasScopes = args.some((arg) => arg.includes(':'));
  const rows = args.flatMap((arg) => {
    const [, scope, prefix = '', owner] = /^(?:(.+):)?(.+\.)?(\w+)$/.exec(arg);
    const scopes = hasScopes ? [scope?.split(',').map(code).join(', ') ?? 'All'] : [];
    return membersOf(owner)
      .filter(({ name }) => !COVERED_ELSEWHERE[owner]?.includes(name))
      .map((member) => {
        const { text, value } = splitDefault(describe(owner, member));
        return [code(prefix + member.name), ...scopes, text, value || (member.isOptional ? '' : 'Required')];
      });
  });
  return [['Option', ...(hasScopes ? ['For'] : []), 'Description', 'Default'], ...rows];
}

function fields(owners) {
  const rows = owners.flatMap((owner) =>
    membersOf(owner).map((member) => [code(member.name), describe(owner, member)]),
  );
  return [['Member', 'Description'], ...rows];
}

function limits() {
  const maximums = new Map(membersOf('UPPER_BOUNDS').map(({ name, value }) => [name, value.replaceAll('_', ',')]));
  const rows = membersOf('BusLimits').map((member) => {
    const { text, value } = splitDefault(describe('BusLimits', member));
    return [code(member.name), text, value, maximums.get(member.name)];
  });
  return [['Limit', 'Description', 'Default', 'Maximum'], ...rows];
}

function errors() {
  const rows = membersOf('ERROR_CODES').map((member) => {
    return [code(member.name), describe('ERROR_CODES', member), /retriable: true/.test(member.value) ? 'Yes' : 'No'];
  });
  return [['Code', 'Meaning', 'Retriable'], ...rows];
}

/** The headers that the bus spells out. The page lists those of the job store below the table. */
function headers() {
  const rows = membersOf('HEADER')
    .filter(({ value }) => value.startsWith("'"))
    .map((member) => [code(member.value.slice(1, -1)), describe('HEADER', member)]);
  return [['Header', 'Contents'], ...rows];
}

export const TABLES = { options, fields, limits, errors, headers };
