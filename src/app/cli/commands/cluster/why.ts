/**
 * `sluice why …`: lists the latest events of a topic, broker, group, transaction or the controller, with
 * their reasons.
 */
import { type Command } from 'commander'
import { type ExplainRequest } from '../../../../protocol/core/api/explain.ts'
import { adviseLeaderless } from '../../../doctor/leaderless-advice.ts'
import { type Client } from '../../../sdk/client.ts'
import { gatherBrokerHealth, withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

/** Default of `--last`: as many events as fit on a screen. */
const defaultEventCount = '20'

const help = `
Events of topics, brokers and the controller come from the metadata log. Events of groups and
transactions are kept by their coordinator, and are lost when the coordinator changes.

Examples:
  sluice why topic orders
  sluice why group billing
  sluice why broker 2 --last 50
  sluice why controller --json
  sluice why transaction transfers`

export function addCommand(program: Command): void {
  const why = program
    .command('why')
    .description('Explain recent events of a topic, broker, controller, group or transaction.')
    .addHelpText('after', help)
  const add = (type: ExplainRequest['type'], argument: string, summary: string): void => {
    why
      .command(argument === '' ? type : `${type} <${argument}>`)
      .description(summary)
      .option('--last <n>', 'number of events to show', defaultEventCount)
      .action(async (...call: readonly unknown[]) => {
        const command = call.at(-1) as Command
        const [name = ''] = command.args
        await explain({ type, name }, command)
      })
  }
  add('topic', 'name', 'Explain the leader, ISR and configuration changes of a topic')
  add('broker', 'id', 'Explain the starts, stops and fencing of a broker, and their effects')
  add('controller', '', 'Explain changes of the active controller')
  add('group', 'name', 'Explain the membership changes and rebalances of a group')
  add('transaction', 'transactional-id', 'Explain why transactions were aborted')
}

async function explain(subject: ExplainRequest, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { last }: { last?: string } = command.opts()
  const count = parseInteger(last ?? defaultEventCount, { what: '--last', min: 1 })
  if (subject.type === 'broker')
    parseInteger(subject.name, { what: 'The broker ID', max: 0x7fffffff })
  const { events, advice } = await withClientWarnIfStale(shell, async (client) => ({
    events: await client.admin.explain(subject),
    advice: subject.type === 'topic' ? await describeLeaderless(client, subject.name) : undefined,
  }))
  const shown = events.slice(-count)
  const lines = shown.flatMap(({ atMs, what, why }) => {
    const time = new Date(atMs).toISOString().replace('T', ' ')
    return why === undefined
      ? [`${time}  ${what}`]
      : [`${time}  ${what}`, `${' '.repeat(26)}because ${why}`]
  })
  shell.printResult(
    shown.map(({ atMs, what, why }) => ({
      at: new Date(atMs).toISOString(),
      what,
      why: why ?? null,
    })),
    lines.join('\n'),
  )
  const hiddenCount = events.length - shown.length
  if (hiddenCount > 0)
    shell.note(
      `${hiddenCount} older events are not shown. To see all, use --last ${events.length}.`,
    )
  if (events.length === 0) shell.note('No events since its coordinator took over.')
  if (advice !== undefined) shell.note(advice)
}

/**
 * Explains what the leaderless partitions of a topic are waiting for. A pending election leaves no event in the
 * metadata log.
 */
async function describeLeaderless(client: Client, topic: string): Promise<string | undefined> {
  const { topics } = await client.admin.describeCluster({ topics: 'all' })
  const partitions = topics.find(({ name }) => name === topic)?.partitions ?? []
  const leaderless = partitions.filter(({ leader }) => leader === undefined)
  if (leaderless.length === 0) return undefined
  const names = `${topic}-${leaderless.map(({ partition }) => partition).join(',')}`
  return `${names} has no leader. ${adviseLeaderless(leaderless, await gatherBrokerHealth(client), topic)}`
}
