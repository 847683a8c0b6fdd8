/** `sluice consume --share --group`: prints the records of a topic as a member of a share group. */
import { commandLine } from '../../../base/command-line.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { type MemberOptions, prepareOutput } from '../../../app/cli/records/consume-group.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { type Shell } from '../../../app/cli/shell.ts'
import { parsePosition } from '../../../app/operations/positions.ts'
import { requireTopic } from '../../../app/cli/records/topic-rules.ts'

/**
 * Prints records until Ctrl-C, `--max` or `--timeout`. Printed records are acknowledged, and the others are released.
 */
export async function consumeAsShareMember(
  topic: string,
  options: MemberOptions,
  shell: Shell,
): Promise<void> {
  if (options.rack !== undefined) {
    const message = 'A share group always reads from the leader. Remove --rack or --share.'
    throw new CommandError('USAGE', message)
  }
  const from = parsePosition(options.from ?? 'earliest', '--from')
  if (from !== 'earliest' && from !== 'latest') {
    const to = typeof from === 'object' && 'beforeEnd' in from ? 'OFFSET' : options.from
    const reset = commandLine('group reset-offsets', [options.group], { topic, to })
    // Resetting a group that does not exist yet would create a consumer group, which share consumers cannot join.
    const message = `--from takes earliest or latest with --share. For another position, let the group consume once, then run: ${reset}`
    throw new CommandError('USAGE', message)
  }
  const { isolation, countMax, openOutput, signal } = prepareOutput(options, shell)
  await withClient(shell, async (client) => {
    await requireTopic(client, topic, 'consume')
    const output = await openOutput({ client, topic })
    if (countMax === 0) return
    const queue = client.queue(topic, { group: options.group, from, isolation })
    let count = 0
    const print: Parameters<typeof queue.run>[0] = async (record) => {
      await output.print(record)
      if (++count >= countMax) await queue.close()
    }
    // Print a record regardless of its delivery count.
    const retry = { attempts: Number.MAX_SAFE_INTEGER, when: () => false }
    await queue.run(print, { signal, retry, onFailure: () => 'stop' })
    if (shell.signal.aborted) process.exitCode = shell.endedStatus
  })
}
