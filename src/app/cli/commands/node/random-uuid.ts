/** `sluice random-uuid`: prints a random cluster ID or directory ID. */
import { type Command } from 'commander'
import { systemEntropy } from '../../../../host/system/system-entropy.ts'
import { Shell } from '../../shell.ts'

export function addCommand(program: Command): void {
  program
    .command('random-uuid')
    .description('Print a random cluster ID or directory ID (22 base64url characters).')
    .addHelpText('after', '\nExamples:\n  sluice format --cluster-id "$(sluice random-uuid)" …')
    .action((_options: object, command: Command) => {
      const id = systemEntropy().uuid()
      Shell.of(command).printResult({ uuid: id }, id)
    })
}
