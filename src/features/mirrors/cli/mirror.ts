/**
 * `sluice mirror …`: mirrors topics from a Kafka or Sluice cluster, preserving offsets, and promotes them for the
 * cutover.
 */
import { type Command } from 'commander'
import { literalSecretsOf } from '../core/secret-references.ts'
import { type MirrorSelector } from '../client/mirror-admin.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { confirm } from '../../../app/cli/confirm.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { CommandError, exitStatus } from '../../../app/operations/failure.ts'
import { mirrorNotes, mirrorProgress, missingPasswordsNote } from '../admin/mirror-status.ts'
import { throttleRate } from '../../../app/cli/commands/cluster/reassign-throttle.ts'
import { durationMs, Shell, type Table } from '../../../app/cli/shell.ts'
import {
  fromConfigOption,
  fromOption,
  sourceAccessOf,
  type SourceOptions,
} from './source-options.ts'
import { type MirrorPartitionStatus, type MirrorStatus } from '../core/api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'
import { isMissingPosition } from '../core/missing-positions.ts'
import { type PromotionResult } from '../core/promotion-result.ts'

const help = `
A mirror topic is read-only until it is promoted. Patterns are comma-separated regular expressions that match whole names.
In --from-config, a password or a PEM value can be a reference that the brokers resolve: \${env:NAME} or \${file:PATH}.

Examples:
  sluice doctor migrate --from kafka:9092        # check compatibility first
  sluice mirror start --from kafka:9092 --topics 'orders.*'
  sluice mirror start --from kafka:9093 --from-config client.properties --topics '.*' --throttle 50MB
  sluice mirror status
  sluice mirror promote                          # after the source's producers and consumers have stopped
  sluice mirror promote --now --topics orders    # if the source is unavailable
  sluice mirror restart --topics orders
  sluice mirror stop`

const mirrorOption = ['--from <host:port>', 'source of the mirror, if there are several'] as const

interface StartOptions extends SourceOptions {
  readonly topics: string
  readonly except?: string
  readonly groups: string
  readonly acls: boolean
  readonly throttle?: string
  readonly syncEvery: string
}

interface ChoiceOptions {
  readonly from?: string
}

export function addCommand(program: Command): void {
  const mirror = program
    .command('mirror')
    .description('Mirror topics from a Kafka cluster, preserving offsets.')
    .addHelpText('after', help)
  mirror
    .command('start')
    .description('Start or resume a mirror, or replace its settings')
    .option(...fromOption)
    .option(...fromConfigOption)
    .requiredOption('--topics <pattern>', 'topics to mirror, including those created later')
    .option('--except <pattern>', 'topics to exclude')
    .option('--groups <pattern>', 'groups whose committed offsets are mirrored', '.*')
    .option('--no-acls', 'do not mirror ACLs')
    .option(
      '--throttle <rate>',
      'maximum bytes per second that all brokers fetch in total, such as 50MB',
    )
    .option('--sync-every <duration>', 'interval for syncing topics, groups and ACLs', '5s')
    .action(start)
  mirror
    .command('status')
    .description('Show the state and lag of each mirror topic; exit status 1 if one has stopped')
    .option(...mirrorOption)
    .option('--partitions', 'print one row per partition')
    .action(status)
  mirror
    .command('promote')
    .description('Wait until the mirror topics have caught up, then make them writable')
    .option(...mirrorOption)
    .option('--topics <pattern>', 'only these topics (default: all, which ends the mirror)')
    .option('--now', 'do not wait: abort open transactions, and report missing or partial data')
    .option('--force', 'promote although share groups or hidden groups lack their positions')
    .action(promote)
  mirror
    .command('restart')
    .description('Delete mirror topics and mirror them again from the source')
    .option(...mirrorOption)
    .requiredOption('--topics <pattern>', 'mirror topics to delete')
    .option('--yes', 'do not ask for confirmation')
    .action(restart)
  mirror
    .command('stop')
    .description('Stop a mirror and discard its credentials; its topics stay read-only')
    .option(...mirrorOption)
    .action(stop)
}

async function start(options: StartOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { topics, except, groups, acls: copiesAcls, throttle = 'none' } = options
  const rate = throttleRate(throttle)
  const access = sourceAccessOf(options, shell)
  const { login: credentials, ...connection } = access
  const mirror = {
    ...connection,
    ...(credentials !== undefined && { credentials }),
    topics,
    groups,
    copiesAcls,
    syncMs: Math.round(durationMs(options.syncEvery, '--sync-every')),
    ...(except !== undefined && { except }),
    ...(rate !== null && { bytesPerSecondMax: rate }),
  }
  const started = await withClient(shell, async ({ admin }) => admin.mirrors.start(mirror))
  shell.printResult(started, `Mirroring from ${mirror.from}: ${started.topics.join(', ')}.`)
  // @warning advice: `mirror start` names the settings, ACLs and other state that it does not copy. The source still has them.
  for (const problem of started.problems) shell.note(problem)
  const literals = literalSecretsOf(access)
  // @warning requested: A mirror was given a literal secret instead of a reference, so the metadata log stores it.
  if (literals.length > 0)
    shell.note(
      `Warning: the metadata log now holds the source's ${literals.join(' and ')} in clear text, on every node. To avoid that, use a reference that the brokers resolve, such as \${env:MIRROR_SECRET_KAFKA} or \${file:/etc/sluice/secrets/kafka}.`,
    )
  shell.note(
    'Mirror topics are read-only until they are promoted. To see the progress: sluice mirror status',
  )
}

async function status(
  options: ChoiceOptions & { readonly partitions?: true },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const mirrors = await withClientWarnIfStale(shell, async ({ admin }) =>
    options.from === undefined
      ? admin.mirrors.list()
      : [await admin.mirrors.describe(choiceOf(options))],
  )
  if (mirrors.length === 0) shell.printResult(mirrors, 'There is no mirror.')
  else await shell.printTable(mirrors, statusTable(mirrors, options.partitions === true))
  for (const note of mirrors.flatMap(mirrorNotes)) shell.note(note)
  const partitions = mirrors.flatMap(({ topics }) => topics.flatMap((topic) => topic.partitions))
  if (partitions.some(({ state }) => state === 'stopped')) process.exitCode = exitStatus.failed
}

async function promote(
  options: ChoiceOptions & { readonly topics?: string; readonly now?: true; readonly force?: true },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  shell.catchInterrupt()
  const { timeoutMs } = shell.options
  let last = ''
  const onWaiting = (reason: string): void => {
    if (reason !== last) shell.note(`Still waiting: ${reason}`)
    last = reason
  }
  const promoted = await withClient(shell, async ({ admin }) =>
    admin.mirrors.promote({
      ...options,
      onWaiting,
      signal: shell.signal,
      ...(timeoutMs !== undefined && { timeoutMs }),
    }),
  )
  const { lines, isComplete } = promotionLines(promoted, options.force)
  shell.printResult(promoted, lines.join('\n'))
  if (!isComplete && options.now !== true) process.exitCode = exitStatus.failed
}

async function restart(
  options: ChoiceOptions & { readonly topics: string; readonly yes?: true },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { topics } = options
  const isConfirmed =
    options.yes ??
    (await confirm(
      `Delete the mirror topics ${topics}, including records that the source no longer has?`,
    ))
  if (isConfirmed === undefined)
    throw new CommandError(
      'USAGE',
      'This deletes records that the source may no longer have: add --yes.',
    )
  if (!isConfirmed) throw new CommandError('FAILED', 'Nothing was deleted.')
  const names = await withClient(shell, async ({ admin }) =>
    admin.mirrors.restart(topics, choiceOf(options)),
  )
  shell.printResult({ topics: names }, `Deleted, to be mirrored again: ${names.join(', ')}.`)
}

async function stop(options: ChoiceOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  await withClient(shell, async ({ admin }) => admin.mirrors.stop(choiceOf(options)))
  shell.printResult(
    { isStopped: true },
    'The mirror is stopped. Its topics stay read-only until they are promoted.',
  )
}

function choiceOf({ from }: ChoiceOptions): MirrorSelector {
  return from === undefined ? {} : { from }
}

// Formats the status of mirrors and the result of a promotion as tables and notes.

/** The kinds of difference that make an application miss records or process them again. */
const dataKinds: readonly MirrorDifference['kind'][] = [
  'records',
  'transaction',
  'topic',
  'partitions',
  'offset',
]

function statusTable(mirrors: readonly MirrorStatus[], byPartition: boolean): Table {
  const rows = mirrors.flatMap(({ from, topics }) =>
    topics.flatMap(({ name, partitions }) =>
      byPartition
        ? partitions.map((one) => [`${name}-${one.partition}`, ...cellsOf([one]), from])
        : [[name, ...cellsOf(partitions), from]],
    ),
  )
  return {
    head: [byPartition ? 'PARTITION' : 'TOPIC', 'STATE', 'END', 'LAG', 'OPEN', 'FROM'],
    rows,
  }
}

/**
 * `isComplete` is true if no record, topic, partition or committed offset differs from the source. `isForced` accepts
 * the groups whose positions cannot be mirrored.
 */
export function promotionLines(
  result: PromotionResult,
  isForced = false,
): {
  readonly lines: readonly string[]
  readonly isComplete: boolean
} {
  const { topics, differences, problems, usersWithoutPassword } = result
  const differing = differences.map(({ message }) => message)
  const notes = [
    ...problems.filter((problem) => !differing.includes(problem)),
    ...missingPasswordsNote(usersWithoutPassword),
  ]
  const exceptions = notes.length > 0 ? ', except as noted below' : ''
  const verdict =
    differences.length > 0
      ? 'These differ from the source or could not be compared:'
      : `Nothing was left behind${exceptions}. Applications can switch to this cluster.`
  const names = topics.map(({ name }) => name).join(', ')
  return {
    lines: [`Promoted: ${names}. ${verdict}`, ...differing, ...notes],
    isComplete: !differences.some(
      ({ kind, message }) => dataKinds.includes(kind) || (!isForced && isMissingPosition(message)),
    ),
  }
}

/**
 * The STATE, END, LAG and OPEN (transactions) cells. A cell is `?` if a leader or the source did not report the value.
 */
function cellsOf(partitions: readonly MirrorPartitionStatus[]): readonly string[] {
  const { state, endOffset, lag, openTransactionCount } = mirrorProgress(partitions)
  return [state, ...[endOffset, lag, openTransactionCount].map((value) => String(value ?? '?'))]
}
