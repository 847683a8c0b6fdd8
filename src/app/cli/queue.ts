/** `sluice queue …`: shows records that wait for their time and dead letters by reason, puts those back, deletes both. */
import { type Command } from 'commander'
import { scheduledCountMax } from '../../core/api/scheduled.ts'
import { commandLine } from '../../core/web/command-line.ts'
import { type Admin } from '../../engine/client/admin.ts'
import { type DeadLetterList } from '../../engine/client/dead-letter-admin.ts'
import { type ScheduledRecord } from '../../engine/client/scheduled-admin.ts'
import { withState } from './absent-nodes.ts'
import { confirm } from './confirm.ts'
import { namingRights, withClient } from './connect.ts'
import { CommandError } from './failure.ts'
import { Shell, wholeNumber } from './shell.ts'
import { requireTopic } from './topic-rules.ts'

interface ChoiceOptions {
  readonly reason?: string
  readonly all?: boolean
  readonly yes?: boolean
}

/** The records that a command is to change. */
interface Choice {
  readonly topic: string
  readonly ids: readonly string[] | undefined
  readonly reason: string | undefined
}

const help = `
TOPIC is the topic that records were sent to for later, or the topic of dead letters of a consumer or a queue.

Examples:
  echo 'call ann' | sluice produce reminders --delay 10m
  sluice queue list
  sluice queue list reminders
  sluice queue delete reminders 2-1517           it never arrives
  sluice queue list jobs.dead                    by reason
  sluice queue retry jobs.dead --reason 'timed out'`

/** Text in a table is cut after so many characters. */
const cellLengthMax = 48

export function addCommand(program: Command): void {
  const queue = program
    .command('queue')
    .description('Records that wait for their time, and dead letters.')
    .addHelpText('after', help)
  queue
    .command('list [topic]')
    .description('how many each topic has; with a topic its next records, and its dead letters')
    .option('--reason <text>', 'only dead letters whose reason contains this')
    .option('--max <n>', 'most lines of each table', '20')
    .action(list)
  queue
    .command('retry <topic> [ids...]')
    .description('put dead letters back into their topics; a record that waits is due at once')
    .option('--reason <text>', 'the dead letters whose reason contains this')
    .option('--all', 'all dead letters')
    .action(retry)
  queue
    .command('delete <topic> [ids...]')
    .description('give dead letters up; a record that waits is cancelled')
    .option('--reason <text>', 'the dead letters whose reason contains this')
    .option('--all', 'all dead letters')
    .option('--yes', 'do not ask')
    .action(remove)
}

async function list(
  topic: string | undefined,
  { reason, max }: { readonly reason?: string; readonly max: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = wholeNumber(max, { what: '--max', max: scheduledCountMax })
  if (topic === undefined) {
    if (reason !== undefined) throw new CommandError('USAGE', '--reason needs a topic.')
    await listTopics(shell)
    return
  }
  const found = await withState(shell, async (client) => {
    const { scheduled, deadLetters } = client.admin
    const [counts, waiting, dead] = await namingRights(client, { topics: [topic] }, async () =>
      Promise.all([
        scheduled.counts(),
        scheduled.list(topic, { countMax: reason === undefined ? countMax : 0 }),
        deadLetters.list(topic, { reason, countMax }),
      ]),
    )
    const count = counts.find((each) => each.topic === topic)?.waitingCount ?? 0
    if (count + dead.count === 0) await requireTopic(client, topic)
    return { waiting: { count, records: waiting }, dead }
  })
  if (shell.options.json) {
    const waiting = { ...found.waiting, records: found.waiting.records.map(asJson) }
    const dead = { ...found.dead, letters: found.dead.letters.map(asJson) }
    shell.answer({ topic, waiting, dead }, '')
    return
  }
  if (reason === undefined) await printWaiting(shell, topic, found.waiting)
  await printDead(shell, { topic, reason, countMax }, found.dead)
}

async function listTopics(shell: Shell): Promise<void> {
  const counts = await withState(shell, async ({ admin }) => admin.scheduled.counts())
  await shell.answerTable(counts, {
    head: ['TOPIC', 'WAITING', 'DEAD'],
    rows: counts.map((each) => [each.topic, String(each.waitingCount), String(each.deadCount)]),
  })
  shell.note(
    'These are records for later. Dead letters of consumers are in topics of their own: sluice queue list TOPIC',
  )
}

async function printWaiting(
  shell: Shell,
  topic: string,
  { count, records }: { readonly count: number; readonly records: readonly ScheduledRecord[] },
): Promise<void> {
  shell.answer({}, `${counted(count, 'record')} ${count === 1 ? 'waits' : 'wait'} for ${topic}.`)
  if (records.length === 0) return
  await shell.answerTable(records, {
    head: ['ID', 'DUE', 'PARTITION', 'KEY', 'VALUE'],
    rows: records.map(({ scheduleId, deliverAtMs, partition, key, value }) => [
      scheduleId,
      new Date(deliverAtMs).toISOString(),
      String(partition),
      cell(key),
      cell(value),
    ]),
  })
}

async function printDead(
  shell: Shell,
  { topic, reason, countMax }: Omit<Choice, 'ids'> & { readonly countMax: number },
  { count, reasons, letters }: DeadLetterList,
): Promise<void> {
  shell.answer({}, `${topic} has ${counted(count, 'dead letter')}.`)
  if (letters.length === 0) return
  await shell.answerTable(reasons, {
    head: ['COUNT', 'REASON'],
    rows: reasons.slice(0, countMax).map((each) => [String(each.count), each.reason]),
  })
  shell.answer({}, ' ')
  await shell.answerTable(letters, {
    head: ['ID', 'TIME', 'TOPIC', 'GROUP', 'KEY', 'VALUE', 'REASON'],
    rows: letters.map((letter) => [
      letter.id,
      new Date(Math.max(0, letter.atMs)).toISOString(),
      letter.topic,
      letter.group ?? '-',
      cell(letter.key),
      cell(letter.value),
      cut(letter.reason),
    ]),
  })
  const retrying = commandLine('queue retry', [topic], { reason, all: reason === undefined })
  shell.note(`This puts them back: ${retrying}`)
}

async function retry(
  topic: string,
  ids: readonly string[],
  options: ChoiceOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const choice = choiceOf(topic, ids, options)
  const { count, incompleteCount } = await withLetters(shell, topic, async (admin) => {
    const letters = await admin.deadLetters.retry(topic, { ids: choice.ids, reason: choice.reason })
    const nowCount = await forWaiting(choice, letters.count, async (id) =>
      admin.scheduled.deliverNow(id, { topic }),
    )
    return { ...letters, count: letters.count + nowCount }
  })
  shell.answer({ topic, count, incompleteCount }, `${counted(count, 'record')} sent again.`)
  if (incompleteCount > 0) {
    const message = `${counted(incompleteCount, 'dead letter')} left: too large for ${topic}, they have only the place of their record in their headers.`
    throw new CommandError('FAILED', message)
  }
  requireAll(choice, count)
}

async function remove(
  topic: string,
  ids: readonly string[],
  options: ChoiceOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const choice = choiceOf(topic, ids, options)
  const count = await withLetters(shell, topic, async (admin) => {
    if (choice.ids === undefined && options.yes !== true) await askFirst(admin, choice)
    const dead = await admin.deadLetters.delete(topic, { ids: choice.ids, reason: choice.reason })
    return (
      dead + (await forWaiting(choice, dead, async (id) => admin.scheduled.cancel(id, { topic })))
    )
  })
  shell.answer({ topic, count }, `${counted(count, 'record')} deleted.`)
  requireAll(choice, count)
}

/** As `withClient`, for work that reads the letters of `topic` before it changes them. */
async function withLetters<T>(
  shell: Shell,
  topic: string,
  work: (admin: Admin) => Promise<T>,
): Promise<T> {
  return withClient(shell, async (client) =>
    namingRights(client, { topics: [topic] }, async () => work(client.admin)),
  )
}

function choiceOf(topic: string, ids: readonly string[], { reason, all }: ChoiceOptions): Choice {
  const ways = [ids.length > 0, reason !== undefined, all === true].filter(Boolean)
  if (ways.length !== 1 || reason === '')
    throw new CommandError('USAGE', 'Say which, in one way: by ids, by --reason TEXT, or --all.')
  const stranger = ids.find((id) => !/^\d+[-@]\d+$/.test(id))
  if (stranger !== undefined) {
    const message = `'${stranger}' is no id such as 2-1517 or 0@17. This shows them: sluice queue list ${topic}`
    throw new CommandError('USAGE', message)
  }
  return { topic, ids: ids.length > 0 ? [...new Set(ids)] : undefined, reason }
}

/** Changes the records that were named by id and were no dead letters; resolves with how many of them waited. */
async function forWaiting(
  { ids = [] }: Choice,
  deadCount: number,
  change: (scheduleId: string) => Promise<boolean>,
): Promise<number> {
  let count = 0
  for (const id of ids.filter((each) => each.includes('-')))
    if (deadCount + count < ids.length && (await change(id))) count += 1
  return count
}

function requireAll({ topic, ids = [] }: Choice, count: number): void {
  if (count >= ids.length) return
  const message = `${ids.length - count} of ${counted(ids.length, 'id')} not found: delivered or deleted before, or not of ${topic}.`
  throw new CommandError('FAILED', message)
}

async function askFirst(admin: Admin, { topic, reason }: Choice): Promise<void> {
  const { count } = await admin.deadLetters.list(topic, { reason, countMax: 0 })
  if (count === 0) return
  const what = `${counted(count, 'dead letter')} of ${topic}`
  const isSure = await confirm(`Delete ${what}?`)
  if (isSure === undefined) throw new CommandError('USAGE', `This deletes ${what}: add --yes.`)
  if (!isSure) throw new CommandError('FAILED', 'Nothing was deleted.')
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

function asJson(record: Pick<ScheduledRecord, 'key' | 'value'>): object {
  return { ...record, key: textOf(record.key) ?? null, value: textOf(record.value) ?? null }
}

function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString()
}

function cell(bytes: Uint8Array | undefined): string {
  return cut(textOf(bytes) ?? '-')
}

function cut(text: string): string {
  return text.length <= cellLengthMax ? text : `${text.slice(0, cellLengthMax - 1)}…`
}
