/**
 * `sluice reassign …`: plans, starts, throttles and cancels partition reassignments. Partitions stay online while they
 * move.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command } from 'commander'
import { commandLine } from '../../../../base/command-line.ts'
import { type NewReassignment } from '../../../../client/admin/reassignment-admin.ts'
import { type Client } from '../../../sdk/client.ts'
import {
  areDown,
  brokersDown,
  noteBlockingBrokers,
  withClientWarnIfStale,
} from '../../unavailable-nodes.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import {
  type BrokerThrottle,
  setThrottle,
  throttleOption,
  throttleRate,
  throttlesOf,
} from './reassign-throttle.ts'
import { rateText } from '../../../doctor/format-units.ts'
import { reassignmentProgress, type ReassignmentProgress } from './reassign-progress.ts'
import { planBalance, readPlan, type Plan, type PlanOptions } from './reassign-plan.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

const help = `
A reassignment adds the new replicas first, and removes the old ones once all new ones are in sync.

Examples:
  sluice reassign plan                       # show the moves that would balance the cluster
  sluice reassign plan --topics orders --brokers 1,2,4
  sluice reassign plan --json > plan.json    # save a plan to review or edit
  sluice reassign apply plan.json
  sluice reassign apply --wait               # balance the cluster and wait until done
  sluice reassign apply --throttle 50MB      # leave disk and network bandwidth for clients
  sluice reassign throttle 20MB              # change the throttle; none removes it
  sluice reassign status
  sluice reassign cancel orders-0`

interface ApplyOptions extends PlanOptions {
  readonly wait?: boolean
  readonly throttle?: string
}

/** Maximum number of reassignments in one request to the controller. */
const batchSizeMax = 1000
const pollIntervalMs = 500

export function addCommand(program: Command): void {
  const reassign = program
    .command('reassign')
    .description('Reassign partitions to other brokers.')
    .addHelpText('after', help)
  const topics = ['--topics <names>', 'only these topics, comma-separated'] as const
  const brokers = ['--brokers <ids>', 'target broker IDs, comma-separated'] as const
  reassign
    .command('plan')
    .description('Show the fewest moves that balance replicas and leaders; changes nothing')
    .option(...topics)
    .option(...brokers)
    .action(plan)
  reassign
    .command('apply [file]')
    .description('Start the reassignments of a plan file (- for stdin), or of a new plan')
    .option(...topics)
    .option(...brokers)
    .option('--wait', 'wait until all reassignments are complete')
    .option(...throttleOption)
    .action(apply)
  reassign
    .command('throttle [rate]')
    .description(
      'Show or set the reassignment throttle per broker, in bytes per second, such as 20MB or none',
    )
    .action(throttle)
  reassign.command('status').description('Show the reassignments in progress').action(status)
  reassign
    .command('cancel [partitions...]')
    .description('Cancel the reassignments of the given partitions (orders-0), or all')
    .action(cancel)
}

async function plan(options: PlanOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const proposal = await withClientWarnIfStale(shell, async (client) => {
    const down = brokersDown(await client.admin.describeCluster())
    if (down.length > 0 && options.brokers === undefined)
      shell.note(`${areDown(down)}: the plan moves no replicas to or from a broker that is down.`)
    return planBalance(client, options)
  })
  await show(shell, proposal)
  const applying = commandLine('reassign apply', [], {
    topics: options.topics,
    brokers: options.brokers,
  })
  if (proposal.partitions.length > 0)
    shell.note(`Nothing has moved yet. To apply the plan: ${applying}`)
}

async function show(shell: Shell, proposal: Plan): Promise<void> {
  if (proposal.partitions.length === 0) {
    shell.printResult(proposal, 'Replicas and leaders are spread evenly: there is nothing to move.')
    return
  }
  await shell.printTable(proposal, {
    head: ['PARTITION', 'FROM', 'TO'],
    rows: proposal.partitions.map(({ topic, partition, from, replicas }) => [
      ...[`${topic}-${partition}`, from.join(','), replicas.join(',')],
    ]),
  })
  const copyCount = proposal.partitions.reduce(
    (sum, { from, replicas }) => sum + replicas.filter((id) => !from.includes(id)).length,
    0,
  )
  const shares = proposal.brokers.map(
    ({ id, replicas, leaders }) =>
      `  broker ${id}: ${replicas.now} → ${replicas.then} replicas, ${leaders.now} → ${leaders.then} leaders`,
  )
  const copies = copyCount === 1 ? '1 replica is' : `${copyCount} replicas are`
  shell.note([`${copies} to be copied. Result:`, ...shares].join('\n'))
}

async function apply(
  file: string | undefined,
  options: ApplyOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  if (file !== undefined && (options.topics ?? options.brokers) !== undefined)
    throw new CommandError('USAGE', '--topics and --brokers cannot be used with a plan file.')
  const rate = options.throttle === undefined ? undefined : throttleRate(options.throttle)
  const given =
    file === undefined
      ? undefined
      : await readPlan(file, (text) => {
          shell.note(text)
        })
  await withClient(shell, async (client) => {
    const moves = given ?? (await planBalance(client, options)).partitions
    if (rate !== undefined) await setThrottle(shell, client, rate)
    const before = await client.admin.describeCluster({ topics: 'all' })
    const start = given === undefined ? startPlannedReassignments : startReassignments
    const failures = await start(client, moves)
    noteBlockingBrokers(shell, before, moves)
    const begunCount = moves.length - failures.length
    if (options.wait === true) await waitForReassignments(shell, client, moves)
    const done = options.wait === true ? 'have moved' : 'are being reassigned'
    shell.printResult(
      { begunCount, failures },
      moves.length === 0
        ? 'There is nothing to move.'
        : [
            `${begunCount} of ${moves.length} partitions ${done}.`,
            ...failures.map(({ name, message }) => `${name}: ${message}`),
          ].join('\n'),
    )
    if (failures.length > 0) process.exitCode = 1
    else if (options.wait !== true && begunCount > 0)
      shell.note('To see the progress: sluice reassign status')
  })
}

interface FailedReassignment {
  readonly name: string
  readonly code: string
  readonly message: string
}

/** Like `startReassignments`, for a plan that the command has just made. A topic that was deleted since needs no move. */
export async function startPlannedReassignments(
  client: Client,
  moves: readonly NewReassignment[],
): Promise<readonly FailedReassignment[]> {
  const failures = await startReassignments(client, moves)
  return failures.filter(({ code }) => code !== 'UNKNOWN_TOPIC_OR_PARTITION')
}

/** Starts the reassignments and returns those that were rejected. */
async function startReassignments(
  { admin }: Client,
  moves: readonly NewReassignment[],
): Promise<readonly FailedReassignment[]> {
  const failures: FailedReassignment[] = []
  for (let from = 0; from < moves.length; from += batchSizeMax) {
    const results = await admin.reassignments.start(moves.slice(from, from + batchSizeMax))
    for (const { topic, partition, error } of results)
      if (error !== undefined) failures.push({ name: `${topic}-${partition}`, ...error })
  }
  return failures
}

const defaultTimeoutMessage =
  'The reassignments did not finish within --timeout, and continue in the background. To see the progress: sluice reassign status'

/**
 * Sleeps between two polls. Throws on Ctrl-C, or with `timeoutMessage` once `--timeout` has expired. The reassignments
 * continue in both cases.
 */
export async function waitForNextPoll(
  shell: Shell,
  sinceMs: number,
  timeoutMessage = defaultTimeoutMessage,
): Promise<void> {
  await sleep(pollIntervalMs)
  shell.signal.throwIfAborted()
  const { timeoutMs = Infinity } = shell.options
  if (performance.now() - sinceMs < timeoutMs) return
  shell.endProgress()
  throw new CommandError('TIMED_OUT', timeoutMessage)
}

/** Resolves once none of the partitions is being reassigned. */
export async function waitForReassignments(
  shell: Shell,
  { admin }: Client,
  moves: readonly Pick<NewReassignment, 'topic' | 'partition'>[],
): Promise<void> {
  shell.catchInterrupt()
  const sinceMs = performance.now()
  const names = new Set(moves.map(({ topic, partition }) => `${topic}-${partition}`))
  for (;;) {
    const moving = await admin.reassignments.list()
    const left = moving.filter(({ topic, partition }) => names.has(`${topic}-${partition}`))
    shell.progress(`${names.size - left.length} of ${names.size} partitions have moved`)
    if (left.length === 0) break
    await waitForNextPoll(shell, sinceMs)
  }
  shell.endProgress()
}

async function throttle(
  text: string | undefined,
  ...[, command]: [object, Command]
): Promise<void> {
  const shell = Shell.of(command)
  const rate = text === undefined ? undefined : throttleRate(text)
  if (rate !== undefined) {
    await withClient(shell, async (client) => setThrottle(shell, client, rate))
    const limit = rate === null ? 'not throttled' : `throttled to ${rateText(rate)} per broker`
    shell.printResult({ bytesPerSecondMax: rate }, `Reassignments are ${limit}.`)
    return
  }
  const throttles = await withClientWarnIfStale(shell, async (client) => {
    const cluster = await client.admin.describeCluster()
    const down = brokersDown(cluster)
    // @warning advice: A list of throttles names the brokers that are down.
    if (down.length > 0) shell.note(`${areDown(down)}, and omitted from this list.`)
    const serving = cluster.brokers.map(({ id }) => id).filter((id) => !down.includes(id))
    const found = await throttlesOf(client, serving)
    // @warning advice: A list of throttles names the brokers that do not respond.
    for (const id of serving.filter((one) => !found.some(({ broker }) => broker === one)))
      shell.note(`Broker ${id} is not responding, and is omitted from this list.`)
    return found
  })
  await shell.printTable(throttles, {
    head: ['BROKER', 'SENDS', 'FETCHES'],
    rows: throttles.map(({ broker, sends, fetches }: BrokerThrottle) => [
      ...[String(broker), rateText(sends), rateText(fetches)],
    ]),
  })
}

async function status(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const moves = await withClientWarnIfStale(shell, reassignmentProgress)
  if (moves.length === 0) shell.printResult(moves, 'No reassignment is in progress.')
  else
    await shell.printTable(moves, {
      head: ['PARTITION', 'FROM', 'TO', 'COPIED'],
      rows: moves.map((one) => [
        ...[`${one.topic}-${one.partition}`, one.from.join(','), one.to.join(',')],
        one.awaitedReplicas.length === 0
          ? 'verifying'
          : one.awaitedReplicas.map(replicaText).join(', '),
      ]),
    })
}

function replicaText(replica: ReassignmentProgress['awaitedReplicas'][number]): string {
  const { broker, isInSync, share, bytesPerSecondMax: rate } = replica
  if (isInSync) return `${broker}: in sync`
  if (replica.isDown) return `${broker}: down`
  const limit = rate === null ? '' : ` (at most ${rateText(rate)})`
  return `${broker}: ${share === null ? '?' : Math.floor(share * 100)} %${limit}`
}

async function cancel(names: readonly string[], _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const named = names.map(parsePartition)
  const results = await withClient(shell, async ({ admin }) => {
    const selected = named.length > 0 ? named : await admin.reassignments.list()
    return selected.length === 0 ? [] : admin.reassignments.cancel(selected)
  })
  const failed = results.filter(({ error }) => error !== undefined)
  shell.printResult(
    results.map((one) => ({ ...one, error: one.error ?? null })),
    results.length === 0
      ? 'No reassignment is in progress.'
      : [
          `Cancelled ${results.length - failed.length} of ${results.length} reassignments.`,
          ...failed.map((one) => one.error?.message ?? ''),
        ].join('\n'),
  )
  if (failed.length > 0) process.exitCode = 1
}

function parsePartition(name: string): { readonly topic: string; readonly partition: number } {
  const [, topic = '', index = ''] = /^(.+)-(\d+)$/.exec(name) ?? []
  if (topic !== '')
    return { topic, partition: parseInteger(index, { what: 'The partition', max: 2 ** 31 - 1 }) }
  const message = `Specify the partition as TOPIC-PARTITION, such as orders-0, not '${name}'.`
  throw new CommandError('USAGE', message)
}
