/** `sluice features …`: the features whose levels the whole cluster agrees on. */
import { type Command } from 'commander'
import { withState } from './absent-nodes.ts'
import { withClient } from './connect.ts'
import { CommandError } from './failure.ts'
import { Shell, wholeNumber } from './shell.ts'

const help = `
After an upgrade of all nodes, new features wait until you raise their levels. Nodes that are older than a level cannot join any more,
so nothing is raised while one of them is in the cluster.

Examples:
  sluice features describe
  sluice features upgrade
  sluice features upgrade transaction.version=2
  sluice features downgrade transaction.version=1`

export function addCommand(program: Command): void {
  const features = program
    .command('features')
    .description('Features whose levels the cluster agrees on.')
    .addHelpText('after', help)
  features
    .command('describe')
    .description('levels in force, and those that all brokers support')
    .action(describe)
  features
    .command('upgrade [features...]')
    .description('raises NAME=LEVEL…, or all features to their newest levels')
    .action(upgrade)
  features.command('downgrade <features...>').description('lowers NAME=LEVEL…').action(downgrade)
}

async function describe(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const features = await withState(shell, async (client) => client.admin.describeFeatures())
  await shell.answerTable(features, {
    head: ['FEATURE', 'LEVEL', 'SUPPORTED'],
    rows: features.map(({ name, level, min, max }) => [name, String(level), `${min} to ${max}`]),
  })
}

async function upgrade(words: readonly string[], _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const levels = await withClient(shell, async ({ admin }) => {
    const asked =
      words.length > 0
        ? levelsOf(words)
        : Object.fromEntries(
            (await admin.describeFeatures()).map(({ name, max, newest = max }) => [name, newest]),
          )
    await admin.updateFeatures(asked)
    return asked
  })
  tell(shell, levels)
}

async function downgrade(words: readonly string[], _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const levels = levelsOf(words)
  await withClient(shell, async ({ admin }) => admin.updateFeatures(levels, { mayLower: true }))
  tell(shell, levels)
}

function levelsOf(words: readonly string[]): Readonly<Record<string, number>> {
  return Object.fromEntries(
    words.map((word) => {
      const [, name = '', level = ''] = /^([^=]+)=(.*)$/.exec(word) ?? []
      if (name === '') throw new CommandError('USAGE', `Say NAME=LEVEL, not '${word}'.`)
      return [name, wholeNumber(level, { what: `The level of ${name}` })]
    }),
  )
}

function tell(shell: Shell, levels: Readonly<Record<string, number>>): void {
  const named = Object.entries(levels).map(([name, level]) => `${name} is at level ${level}`)
  shell.answer(levels, `${named.join(', ')}.`)
}
