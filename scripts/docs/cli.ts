/** Builds the CLI reference from the command tree, so that it always matches `--help`. */
import { type Command } from 'commander'
import { present } from '../../src/base/assert.ts'
import { commandsByGroup } from '../../src/app/cli/command-groups.ts'
import { addCommand as addCompletion } from '../../src/app/cli/commands/completion.ts'
import { fullNameOf, loadProgram, trailingHelp } from '../../src/app/cli/program.ts'
import { code, escaped, type Page, referencePage, table, undescribed } from './page.ts'

/** Returns the index, and a page for each command with its subcommands. */
export async function cliPages(): Promise<readonly Page[]> {
  const program = await loadProgram()
  addCompletion(program)
  const byName = new Map(program.commands.map((command) => [command.name(), command]))
  const index = commandsByGroup.flatMap(({ heading, commands }) => [
    `### ${heading}`,
    table(
      ['Command', 'Description'],
      commands.map(([name]) => [
        `<a id="sluice-${name}"></a>[${code(name)}](cli/${name}.md)`,
        escaped(present(byName.get(name), `the command ${name}`).description()),
      ]),
    ),
  ])
  const blocks = [
    '# CLI reference',
    'The `sluice` command runs nodes and administers clusters. `sluice COMMAND --help` prints the same text as these pages.',
    '## Commands',
    ...index,
    '## Global options',
    optionsTable(program),
    textBlock(trailingHelp(program)),
  ]
  return [referencePage('cli', blocks, problemsOf(program)), ...program.commands.map(commandPage)]
}

function commandPage(command: Command): Page {
  const all = withDescendants(command)
  const footer = 'The [global options](../cli.md#global-options) apply to every command.'
  return referencePage(
    `cli/${command.name()}`,
    [...all.flatMap(section), footer],
    all.flatMap(problemsOf),
  )
}

function withDescendants(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(withDescendants)]
}

function section(command: Command): readonly string[] {
  const level = command.parent?.parent === null ? '#' : '##'
  return [
    `${level} ${fullNameOf(command)}`,
    escaped(command.description()),
    `Usage: ${code(`${fullNameOf(command)} ${command.usage()}`)}`,
    optionsTable(command),
    textBlock(trailingHelp(command)),
  ]
}

function optionsTable(command: Command): string {
  const help = command.createHelp()
  const rows = command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => [code(option.flags), escaped(help.optionDescription(option))])
  return rows.length === 0 ? '' : table(['Option', 'Description'], rows)
}

function textBlock(text: string): string {
  return text === '' ? '' : `\`\`\`text\n${text}\n\`\`\``
}

function problemsOf(command: Command): readonly string[] {
  const name = fullNameOf(command)
  const [, examples = ''] = trailingHelp(command).split(/^Examples?:/m)
  return [
    ...undescribed([
      [name, command.description()],
      ...command.options.map(
        ({ flags, description }) => [`${name} ${flags}`, description] as const,
      ),
    ]),
    ...(examples.includes(name) ? [] : [`the help of ${name} has no example`]),
  ]
}
