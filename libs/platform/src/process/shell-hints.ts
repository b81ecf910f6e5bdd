/** The syntax of the example commands that a program prints. It is for fixed examples, not for users' text. */
export interface ShellHints {
  /** Where to type the commands. */
  readonly terminal: string;
  /** The command that sets an environment variable. */
  readonly setVariable: string;
  readonly quote: (example: string) => string;
}

export const shellHints: ShellHints =
  process.platform === 'win32'
    ? {
        terminal: 'Command Prompt (cmd.exe)',
        setVariable: 'set',
        quote: (example) => `"${example.replaceAll('"', '\\"')}"`,
      }
    : { terminal: 'terminal', setVariable: 'export', quote: (example) => `'${example}'` };
