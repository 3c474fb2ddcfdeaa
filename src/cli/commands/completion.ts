import { defineCommand } from '../command.js'

export const completion = defineCommand({
  path: 'completion',
  summary: 'Print a shell completion script',
  about: 'Completes commands, flags, values and machine names.',
  arguments: [
    { name: 'shell', about: 'The shell', required: true, choices: ['bash', 'zsh', 'fish'] },
  ],
  examples: [
    { run: 'source <(quorate completion bash)', comment: 'in this shell' },
    {
      run: 'quorate completion bash > /etc/bash_completion.d/quorate',
      comment: 'for every new bash',
    },
    {
      run: 'quorate completion fish > ~/.config/fish/completions/quorate.fish',
      comment: 'for fish',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const { renderCompletionScript } = await import('../completion/script.js')
    context.out.write(
      await renderCompletionScript(input.args[0] as 'bash' | 'zsh' | 'fish', context.commands),
    )
    return 0
  },
})
