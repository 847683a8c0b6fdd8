/** The `--config` option of the commands that read a node's configuration. */
import type { ConfigInput, LoadedConfig } from '../config/read-config.ts'
import { collect, type Shell } from './shell.ts'

export const configOption = [
  '-c, --config <file>',
  'configuration file, .properties or YAML (repeatable; a later file overrides an earlier one)',
  collect,
] as const

/** Reads the configuration, and reports its warnings. */
export async function readNodeConfig(shell: Shell, input: ConfigInput): Promise<LoadedConfig> {
  const { readConfig } = await import('../config/read-config.ts')
  const config = await readConfig(input)
  // @warning none: Passes on the warnings about a node's configuration.
  for (const message of config.remarks) shell.warn({ code: 'CONFIG_WARNING', message })
  return config
}
