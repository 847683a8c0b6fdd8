/** The warning of `sluice dev` and `sluice cluster up` about options that apply only to a new cluster. */
import { type Command } from 'commander'
import { warn } from '../../warning.ts'

/** Call this if the cluster exists. `names` are the options without their dashes. */
export function warnIfClusterExists(command: Command, names: readonly string[]): void {
  const flags = command.options
    .filter((option) => names.includes(option.name()))
    .filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli')
    .map((option) => `--${option.name()}`)
  if (flags.length === 0) return
  const message = `Warning: the cluster already exists, so these options for a new one are ignored: ${flags.join(', ')}.`
  // @warning input: The options for a new local cluster have no effect on one that exists.
  warn(command, { code: 'INPUT_IGNORED', message })
}
