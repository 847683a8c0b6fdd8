/**
 * `sluice acl suggest`: reads denied requests from the audit topic, and prints the commands that would grant the
 * permissions that are still missing.
 */
import { type Command } from 'commander'
import { textOf } from '../../../../base/bytes.ts'
import { Suggestions } from '../../../../cluster/access/core/suggestions.ts'
import { auditTopicOf } from '../../../../client/admin/audit-topic-name.ts'
import { type Client } from '../../../sdk/client.ts'
import { withClient } from '../../connect.ts'
import { CommandError, describeFailure } from '../../../operations/failure.ts'
import { durationMs, Shell } from '../../shell.ts'

interface SuggestOptions {
  readonly principal?: string
  readonly since: string
}

export async function suggest(
  { principal, since }: SuggestOptions,
  command: Command,
): Promise<void> {
  if (principal !== undefined && !principal.startsWith('User:'))
    throw new CommandError(
      'USAGE',
      `--principal needs the principal type, as in 'User:${principal}'.`,
    )
  const timestampMs = Math.max(0, Math.floor(Date.now() - durationMs(since, '--since')))
  const shell = Shell.of(command)
  const found = await withClient(shell, async (client) => {
    const suggestions = new Suggestions(await client.admin.acls.list(), principal)
    const topic = await auditTopic(client)
    if (!(await exists(client, topic))) return []
    const records = client
      .consumer({ outOfRange: 'earliest' })
      .subscribe(topic, { from: { timestampMs }, until: 'end' })
    for await (const { value } of records) if (value !== undefined) suggestions.add(textOf(value))
    return suggestions.all()
  })
  const commands = found.map(({ command: text, isDenied }) =>
    isDenied ? `# blocked by a deny ACL: ${text}` : text,
  )
  shell.printResult(found, commands.join('\n'))
  if (found.length === 0)
    shell.note(`No permission that was denied in the last ${since} is still missing.`)
  else shell.note('Any denied request adds a line to this list. Review it before you run it.')
}

/** The audit topic does not exist until its first record is written. */
async function exists({ admin }: Client, topic: string): Promise<boolean> {
  try {
    await admin.describeTopic(topic)
    return true
  } catch (cause) {
    if (describeFailure(cause).code === 'UNKNOWN_TOPIC_OR_PARTITION') return false
    throw cause
  }
}

async function auditTopic({ admin }: Client): Promise<string> {
  const topic = await auditTopicOf(admin)
  if (topic !== '') return topic
  throw new CommandError(
    'FAILED',
    'Denied requests are not logged to a topic. Set audit.log.topic=audit on every node, then do a rolling restart.',
  )
}
