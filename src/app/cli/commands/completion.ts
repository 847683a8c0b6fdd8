/**
 * `sluice completion`: prints a shell completion script. The script embeds all commands and options, so that a key
 * press starts no process.
 */
import { type Command } from 'commander'
import { ownEntry } from '../../../base/own-entry.ts'
import { CommandError } from '../../operations/failure.ts'
import { loadProgram } from '../program.ts'

/** A command or subcommand: its path, and the words that may follow it. */
interface KnownCommand {
  readonly path: readonly string[]
  readonly commands: readonly Word[]
  readonly options: readonly Word[]
}

interface Word {
  readonly text: string
  readonly summary: string
}

const help = `
To enable completion permanently, add one of these lines to ~/.bashrc, ~/.zshrc or ~/.config/fish/config.fish.

Examples:
  source <(sluice completion bash)
  source <(sluice completion zsh)
  sluice completion fish | source`

const scripts: Readonly<Record<string, (known: readonly KnownCommand[]) => string>> = {
  bash: bashScript,
  zsh: (known) =>
    `autoload -U +X compinit bashcompinit && compinit && bashcompinit\n${bashScript(known)}`,
  fish: fishScript,
}

export function addCommand(program: Command): void {
  program
    .command('completion <bash|zsh|fish>')
    .description('Print a shell completion script.')
    .addHelpText('after', help)
    .action(async (shell: string) => {
      const script = ownEntry(scripts, shell)
      if (script === undefined)
        throw new CommandError('USAGE', `The shell must be bash, zsh or fish, not '${shell}'.`)
      const root = await loadProgram()
      addCommand(root)
      process.stdout.write(script(listCommands(root, [])))
    })
}

function listCommands(command: Command, path: readonly string[]): readonly KnownCommand[] {
  const below = command.commands.flatMap((each) => listCommands(each, [...path, each.name()]))
  const words = command.commands.map((each) => ({
    text: each.name(),
    summary: each.description(),
  }))
  const options = command.options.flatMap(({ long, description: summary }) =>
    long === undefined ? [] : { text: long, summary },
  )
  return [{ path, commands: words, options }, ...below]
}

function bashScript(known: readonly KnownCommand[]): string {
  // Global options are valid after any command.
  const globalOptions = known[0]?.options ?? []
  const cases = known.map(({ path, commands: words, options }) => {
    const all = new Set([...words, ...options, ...globalOptions].map(({ text }) => text))
    return `    '${path.join(' ')}') echo '${[...all].join(' ')}' ;;`
  })
  return `_sluice_words() {
  case $1 in
${cases.join('\n')}
  esac
}
_sluice() {
  local place= index word
  for ((index = 1; index < COMP_CWORD; index++)); do
    word=\${COMP_WORDS[index]}
    if [[ $word != -* && " $(_sluice_words "$place") " == *" $word "* ]]; then place+="\${place:+ }$word"; fi
  done
  COMPREPLY=($(compgen -W "$(_sluice_words "$place")" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _sluice sluice
`
}

function fishScript(known: readonly KnownCommand[]): string {
  const lines = known.flatMap(({ path, commands: words, options }) => {
    const here = path.map((word) => `__fish_seen_subcommand_from ${word}`)
    const names = words.map(({ text }) => text).join(' ')
    return [
      ...words.map((word) =>
        fishLine([...here, `not __fish_seen_subcommand_from ${names}`], `-f -a ${word.text}`, word),
      ),
      ...options.map((option) => fishLine(here, `-l ${option.text.slice(2)}`, option)),
    ]
  })
  return `${lines.join('\n')}\n`
}

function fishLine(conditions: readonly string[], what: string, { summary }: Word): string {
  const when = conditions.length === 0 ? '' : ` -n '${conditions.join('; and ')}'`
  const quoted = summary.replaceAll('\\', '\\\\').replaceAll("'", "\\'")
  return `complete -c sluice${when} ${what} -d '${quoted}'`
}
