/**
 * `sluice why …`: lists the latest events of a topic, broker, group, transaction or the controller, with
 * their reasons.
 */
import { type Command } from 'commander'
import { type ExplainRequest } from '../../core/api/explain.ts'
import { withState } from './absent-nodes.ts'
import { Shell, wholeNumber } from './shell.ts'

/** Default of `--last`: as many events as fit on a screen. */
const shownCount = '20'

const help = `
Examples:
  sluice why topic orders          who led its partitions, who was out of sync
  sluice why group billing         who joined, left or was removed, and what moved
  sluice why broker 2 --last 50
  sluice why controller --json
  sluice why transaction transfers why it was aborted

Topics, brokers and the controller are explained from the metadata log. What happened to groups and
transactions is remembered by their coordinator, until another broker takes over from it.`

export function addCommand(program: Command): void {
  const why = program
    .command('why')
    .description('What happened lately, and why.')
    .addHelpText('after', help)
  const add = (type: ExplainRequest['type'], argument: string, summary: string): void => {
    why
      .command(argument === '' ? type : `${type} <${argument}>`)
      .description(summary)
      .option('--last <n>', 'so many events', shownCount)
      .action(async (...call: readonly unknown[]) => {
        const command = call.at(-1) as Command
        const [name = ''] = command.args
        await explain({ type, name }, command)
      })
  }
  add('topic', 'name', 'leaders, replicas out of sync, settings')
  add('broker', 'id', 'starts, stops and silences, and what that did to partitions')
  add('controller', '', 'who was the active controller')
  add('group', 'name', 'members that came and went, and partitions that moved')
  add('transaction', 'transactional-id', 'aborts of its transactions')
}

async function explain(subject: ExplainRequest, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { last }: { last?: string } = command.opts()
  const count = wholeNumber(last ?? shownCount, { what: '--last', min: 1 })
  if (subject.type === 'broker')
    wholeNumber(subject.name, { what: 'The broker id', max: 0x7fffffff })
  const events = await withState(shell, async ({ admin }) => admin.explain(subject))
  const shown = events.slice(-count)
  const lines = shown.flatMap(({ atMs, what, why }) => {
    const time = new Date(atMs).toISOString().replace('T', ' ')
    return why === undefined
      ? [`${time}  ${what}`]
      : [`${time}  ${what}`, `${' '.repeat(26)}because ${why}`]
  })
  shell.answer(
    shown.map(({ atMs, what, why }) => ({
      at: new Date(atMs).toISOString(),
      what,
      why: why ?? null,
    })),
    lines.join('\n'),
  )
  const hiddenCount = events.length - shown.length
  if (hiddenCount > 0)
    shell.note(`${hiddenCount} older events are left out: --last ${events.length}.`)
  if (events.length === 0) shell.note('Nothing happened since its coordinator began.')
}
