/** The part of commander's `Command` that completion needs. */
export interface CommandShape {
  name(): string;
  description(): string;
  readonly options: readonly { readonly long?: string | undefined; readonly description: string }[];
  readonly commands: readonly CommandShape[];
}

interface CompletionOption {
  readonly text: string;
  readonly description: string;
}

export interface CompletionTree {
  readonly name: string;
  readonly description: string;
  readonly options: readonly CompletionOption[];
  readonly commands: readonly CompletionTree[];
}

export function completionTree(command: CommandShape): CompletionTree {
  return {
    name: command.name(),
    description: command.description(),
    options: command.options.flatMap(({ long, description }) => (long ? [{ text: long, description }] : [])),
    commands: command.commands.map(completionTree),
  };
}

export function completionScript(shell: 'bash' | 'zsh' | 'fish', root: CompletionTree): string {
  if (shell === 'fish') return fish(root);
  const preamble =
    shell === 'zsh' ? 'autoload -U +X compinit && compinit -u\nautoload -U +X bashcompinit && bashcompinit\n' : '';
  return `${preamble}${bash(root)}`;
}

/** Lists the completions for each command path, such as `/topics` → `list describe ... --brokers ...`. */
function paths(root: CompletionTree): readonly (readonly [path: string, words: string])[] {
  const common = root.options.map(({ text }) => text);
  const subcommandCondition = (words: CompletionTree, path: string): (readonly [string, string])[] => {
    const own = words === root ? [] : words.options.map(({ text }) => text);
    const all = [...words.commands.map(({ name }) => name), ...own, ...common].join(' ');
    return [[path, all], ...words.commands.flatMap((each) => subcommandCondition(each, `${path}/${each.name}`))];
  };
  return subcommandCondition(root, '');
}

function bash(root: CompletionTree): string {
  const all = paths(root);
  return `_trunkline() {
  local current="\${COMP_WORDS[COMP_CWORD]}" path="" words="" at
  for ((at = 1; at < COMP_CWORD; at++)); do
    case "$path/\${COMP_WORDS[at]}" in
      ${all.map(([path]) => `'${path}'`).join('|')}) path="$path/\${COMP_WORDS[at]}" ;;
    esac
  done
  case "$path" in
${all.map(([path, words]) => `    '${path}') words="${words}" ;;`).join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _trunkline trunkline
`;
}

function fish(root: CompletionTree): string {
  const quoted = (text: string): string => `'${text.replaceAll(/['\\]/g, '\\$&')}'`;
  const option = (condition: string, { text, description }: CompletionOption): string =>
    `complete -c trunkline${condition} -l ${text.slice(2)} -d ${quoted(description)}`;
  const lines = root.options.map((each) => option('', each));
  for (const { name, description, options, commands } of root.commands) {
    const commandCondition = ` -n '__fish_seen_subcommand_from ${name}'`;
    lines.push(`complete -c trunkline -f -n __fish_use_subcommand -a ${name} -d ${quoted(description)}`);
    lines.push(...options.map((each) => option(commandCondition, each)));
    const siblings = commands.map((each) => each.name).join(' ');
    for (const each of commands) {
      const noSubcommandCondition = ` -n '__fish_seen_subcommand_from ${name}; and not __fish_seen_subcommand_from ${siblings}'`;
      lines.push(`complete -c trunkline -f${noSubcommandCondition} -a ${each.name} -d ${quoted(each.description)}`);
      const subcommandCondition = ` -n '__fish_seen_subcommand_from ${name}; and __fish_seen_subcommand_from ${each.name}'`;
      lines.push(...each.options.map((own) => option(subcommandCondition, own)));
    }
  }
  return `${lines.join('\n')}\n`;
}
