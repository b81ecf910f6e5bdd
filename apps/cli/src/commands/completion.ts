import { Argument, type Command } from 'commander';
import { lazyAction } from './run.js';

export function addCompletion(program: Command): void {
  program
    .command('completion')
    .description('print a shell completion script: source <(trunkline completion bash)')
    .addArgument(new Argument('<shell>').choices(['bash', 'zsh', 'fish']))
    .action(
      lazyAction(async () => {
        const { completionScript, completionTree } = await import('../completion/script.js');
        return async ({ print }, shell: 'bash' | 'zsh' | 'fish') => {
          await print.write(completionScript(shell, completionTree(program)));
        };
      }),
    );
}
