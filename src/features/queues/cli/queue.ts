/** `sluice queue …`: controls a job queue. */
import { type Command } from 'commander'
import { addLimitCommands } from './queue-limits.ts'
import { addPurgeCommand } from './queue-purge.ts'

const help = `
Job queues are share groups: inspect them with sluice job, and read from them with sluice consume --share.
For delayed and dead-letter records, see sluice scheduled and sluice dlq.

Examples:
  sluice queue pause resize
  sluice queue purge jobs --group resize`

export function addCommand(program: Command): void {
  const queue = program
    .command('queue')
    .description('Pause, limit or purge a job queue.')
    .addHelpText('after', help)
  addLimitCommands(queue)
  addPurgeCommand(queue)
}
