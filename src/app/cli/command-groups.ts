/** Every command under its heading, in the order of `sluice --help` and of the CLI reference. */
import { type CommandEntry, commandGroups } from './cli-feature.ts'
import { commands } from './command-table.ts'

const completion: CommandEntry = {
  group: 'local',
  summary: 'Print a shell completion script',
  load: async () => import('./commands/completion.ts'),
}

const all = Object.entries({ ...commands, completion })

/** A group is left out if only features that this build lacks have commands in it. */
export const commandsByGroup = Object.entries(commandGroups)
  .map(([group, heading]) => ({
    heading,
    commands: all.filter(([, entry]) => entry.group === group),
  }))
  .filter((group) => group.commands.length > 0)
