/**
 * `sluice broker drain|undrain|decommission`: moves all replicas off a broker, or off all brokers of a host.
 * `decommission` then unregisters the brokers.
 */
import { type Command } from 'commander'
import { type MetadataResponse } from '../../../../protocol/core/api/metadata.ts'
import {
  brokersSelectedBy,
  type HostedBroker,
  hostIdOf,
  processIndexOf,
} from '../../../../cluster/metadata/core/hosts.ts'
import { type NewReassignment } from '../../../../client/admin/reassignment-admin.ts'
import { type Client } from '../../../sdk/client.ts'
import { noteBlockingBrokers } from '../../unavailable-nodes.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { setThrottle, throttleOption, throttleRate } from './reassign-throttle.ts'
import { planDrain } from './reassign-plan.ts'
import { startPlannedReassignments, waitForNextPoll } from './reassign.ts'
import { Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

interface DrainOptions {
  readonly wait: boolean
  readonly throttle?: string
  readonly fewerReplicas?: boolean
}

const cordonKey = 'cordoned.log.dirs'
const fewerReplicasOption = [
  '--fewer-replicas',
  'remove the replicas that no other broker can take; topics regain them when brokers join',
] as const

export function addDrainCommands(broker: Command): void {
  broker
    .command('drain <id>')
    .description('Move all replicas off a broker, and assign it no new ones')
    .option('--no-wait', 'do not wait until the broker is empty')
    .option(...throttleOption)
    .option(...fewerReplicasOption)
    .action(drain)
  broker
    .command('undrain <id>')
    .description('Allow replicas on a drained broker again')
    .action(undrain)
  broker
    .command('decommission <id>')
    .description('Drain a broker, wait until it stops, and unregister it')
    .option(...throttleOption)
    .option(...fewerReplicasOption)
    .action(decommission)
}

async function drain(id: string, options: DrainOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker drain' })
  const rate = options.throttle === undefined ? undefined : throttleRate(options.throttle)
  await withClient(shell, async (client) => {
    const leftCount = await drainBroker(shell, client, { ...options, broker, rate })
    const text =
      leftCount === 0
        ? `Broker ${broker} is drained: it has no replicas and gets no new ones.`
        : `Moving ${leftCount} partitions off broker ${broker}. To see the progress: sluice reassign status`
    shell.printResult({ broker, leftCount }, text)
  })
}

async function undrain(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker undrain' })
  await withClient(shell, async (client) => {
    const { brokers } = await client.admin.describeCluster()
    await setCordon(client, brokersSelectedBy(brokers, broker), undefined)
  })
  shell.printResult({ broker }, `Broker ${broker} accepts replicas again.`)
  shell.note('To move existing partitions onto it: sluice reassign apply')
}

async function decommission(
  id: string,
  options: Omit<DrainOptions, 'wait'>,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker decommission' })
  const rate = options.throttle === undefined ? undefined : throttleRate(options.throttle)
  const voterIds = await withClient(shell, async (client) => {
    const stop = howToStop((await client.admin.describeCluster()).brokers, broker)
    await requireQuorumWithout(client, broker)
    await drainBroker(shell, client, { ...options, broker, wait: true, rate })
    const sinceMs = performance.now()
    const { brokers } = await client.admin.describeCluster()
    const brokerIds = brokersSelectedBy(brokers, broker)
    let isNotified = false
    while (isInService(await client.admin.describeCluster(), brokerIds)) {
      if (!isNotified) shell.note(`Broker ${broker} is empty. ${stop}. Waiting for it to stop.`)
      isNotified = true
      const timeoutMessage = `Broker ${broker} is empty but still running. ${stop}, then run this command again.`
      await waitForNextPoll(shell, sinceMs, timeoutMessage)
    }
    // The host's first broker is unregistered last, because a rerun of an interrupted command finds the others through
    // it.
    for (const id of brokerIds.toReversed()) await client.admin.unregisterBroker(id)
    const { voters } = await client.admin.describeQuorum()
    return brokerIds.filter((id) => voters.some(({ nodeId }) => nodeId === id))
  })
  shell.printResult({ broker }, `Broker ${broker} has left the cluster.`)
  for (const id of voterIds)
    shell.note(
      `Node ${id} is still a voter of the metadata quorum. To remove it: sluice quorum remove-voter ${id}`,
    )
}

/** The command tells the operator to stop the node, which a quorum of two voters does not survive. */
async function requireQuorumWithout({ admin }: Client, id: number): Promise<void> {
  const { voters } = await admin.describeQuorum()
  if (voters.length !== 2 || !voters.some(({ nodeId }) => nodeId === id)) return
  throw new CommandError(
    'FAILED',
    `Node ${id} is one of two voters, so the metadata quorum would stop with it. First run: sluice quorum remove-voter ${id}`,
  )
}

/**
 * Tells the operator how to stop exactly the brokers that `id` selects. Throws `CommandError` for an additional broker
 * process that is not the last of its node: lowering `broker.processes` would stop the last one, which still hosts
 * partitions.
 */
export function howToStop(brokers: readonly HostedBroker[], id: number): string {
  const broker = brokers.find((one) => one.id === id) ?? { id }
  const index = processIndexOf(broker)
  const hostId = hostIdOf(broker)
  if (index === 0) {
    const separateNodes = brokers.filter(
      (one) => one.id !== id && hostIdOf(one) === id && processIndexOf(one) === 0,
    )
    const ids = separateNodes.map((one) => one.id).join(', ')
    return ids === '' ? 'Stop its process now' : `Stop its process now, and that of node ${ids}`
  }
  const processes = brokers.filter((one) => hostIdOf(one) === hostId && processIndexOf(one) > 0)
  const last = Math.max(...processes.map((one) => one.id))
  if (last === id) return `Restart node ${hostId} with broker.processes=${index} now`
  throw new CommandError(
    'FAILED',
    `Broker ${id} is not the last process of node ${hostId}, and lowering broker.processes stops the last one. Start with: sluice broker decommission ${last}`,
  )
}

/**
 * Cordons a broker, reassigns its partitions, and returns the number of partitions left on it. It plans again on every
 * poll, because a topic may have been created just before the cordon took effect.
 */
export async function drainBroker(
  shell: Shell,
  client: Client,
  options: {
    readonly broker: number
    readonly wait: boolean
    readonly fewerReplicas?: boolean
    /** The throttle to set first. Null removes the throttle, and undefined leaves it unchanged. */
    readonly rate: number | null | undefined
  },
): Promise<number> {
  const { admin } = client
  const { broker, wait, rate, fewerReplicas } = options
  const before = await admin.describeCluster({ topics: 'all' })
  const ids = before.brokers.map((one) => one.id)
  if (!ids.some((one) => one === broker))
    throw new CommandError(
      'FAILED',
      `Broker ${broker} does not exist. Registered brokers: ${ids.join(', ')}.`,
    )
  const brokerIds = brokersSelectedBy(before.brokers, broker)
  // This throws if the replicas have no possible target, before any broker is cordoned.
  const planned = planDrain(before, brokerIds, fewerReplicas)
  noteBlockingBrokers(shell, before, [...planned, ...reassignmentsOff(before, brokerIds)])
  if (rate !== undefined) await setThrottle(shell, client, rate)
  await setCordon(client, brokerIds, '*')
  shell.catchInterrupt()
  const sinceMs = performance.now()
  const totalCount = countPartitionsOn(before, brokerIds)
  for (;;) {
    const cluster = await admin.describeCluster({ topics: 'all' })
    const [rejected] = await startPlannedReassignments(
      client,
      planDrain(cluster, brokerIds, fewerReplicas),
    )
    if (rejected !== undefined) throw new CommandError('FAILED', rejected.message)
    const leftCount = countPartitionsOn(cluster, brokerIds)
    // Metadata that does not show the cordon yet may also lack the newest topic.
    const isCordonVisible = brokerIds.every((one) =>
      cluster.brokers.some(({ id, isDraining }) => id === one && isDraining === true),
    )
    if (isCordonVisible && (leftCount === 0 || !wait)) {
      shell.endProgress()
      return leftCount
    }
    shell.progress(`${leftCount} of ${totalCount} partitions are left on broker ${broker}`)
    await waitForNextPoll(shell, sinceMs)
  }
}

async function setCordon(
  { admin }: Client,
  ids: readonly number[],
  value: '*' | undefined,
): Promise<void> {
  for (const id of ids)
    await admin.alterConfig({ type: 'broker', name: String(id) }, { [cordonKey]: value })
}

/** The reassignments already in progress that move partitions off these brokers. */
function reassignmentsOff(
  { topics }: MetadataResponse,
  ids: readonly number[],
): readonly NewReassignment[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partition, replicas, removingReplicas = [] }) =>
      removingReplicas.some((id) => ids.includes(id))
        ? { topic, partition, replicas: replicas.filter((id) => !removingReplicas.includes(id)) }
        : [],
    ),
  )
}

function countPartitionsOn({ topics }: MetadataResponse, ids: readonly number[]): number {
  const partitions = topics.flatMap((topic) => topic.partitions)
  return partitions.filter(({ replicas }) => replicas.some((id) => ids.includes(id))).length
}

function isInService({ brokers }: MetadataResponse, ids: readonly number[]): boolean {
  return brokers.some(({ id, isFenced }) => ids.includes(id) && !isFenced)
}
