/**
 * `sluice broker …`: lists, describes and demotes brokers, and checks whether one can be stopped safely. The other
 * commands are in `broker-drain.ts`.
 */
import { type Command } from 'commander'
import {
  type BrokerDescription,
  type MetadataResponse,
} from '../../../../protocol/core/api/metadata.ts'
import { addressText } from '../../../../client/core/address.ts'
import { hostIdOf } from '../../../../cluster/metadata/core/hosts.ts'
import { checkStop } from '../../../doctor/check-stop.ts'
import { gatherStop } from '../../../doctor/gather-stop.ts'
import { addDrainCommands } from './broker-drain.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { fanOutOptions, withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { printFindings } from '../../findings.ts'
import { Shell } from '../../shell.ts'
import { type BrokerState, brokerStateOf } from '../../../operations/node-status.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { severityOf } from '../../../../protocol/core/api/demotion.ts'
import { abbreviatedList, partitionNamesWhere } from '../../../doctor/check-cluster.ts'
import { waitForNextPoll } from './reassign.ts'

const help = `
If a node runs several brokers (broker.processes), safe-to-stop, demote, reinstate, drain, undrain and decommission with its ID apply to all of them.

Examples:
  sluice broker list
  sluice broker describe 2 --json
  sluice broker safe-to-stop 2 && systemctl restart sluice
  sluice broker demote 2          # while its disk or host is suspect
  sluice broker reinstate 2
  sluice broker drain 2           # before long maintenance
  sluice broker undrain 2
  sluice broker decommission 2    # before permanent removal`

export function addCommand(program: Command): void {
  const broker = program
    .command('broker')
    .description('Inspect, demote, drain or decommission brokers.')
    .addHelpText('after', help)
  broker.command('list').description('List the registered brokers').action(list)
  broker
    .command('describe <id>')
    .description('Show the endpoints, state and partitions of a broker')
    .action(describe)
  broker
    .command('safe-to-stop <id>')
    .description('Check whether a broker can stop without an outage; exit status 1 if not')
    .action(safeToStop)
  addDemoteCommands(broker)
  addDrainCommands(broker)
}

async function list(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const cluster = await withClientWarnIfStale(shell, async (client) =>
    client.admin.describeCluster({ topics: 'all' }),
  )
  const brokers = cluster.brokers.map((broker) => brokerJson(broker, cluster))
  const isShared = brokers.some(({ id, hostId }) => hostId !== id)
  await shell.printTable(brokers, {
    head: [
      'ID',
      'STATE',
      'ADDRESS',
      'RACK',
      'LEADERS',
      'REPLICAS',
      'CONTROLLER',
      ...(isShared ? ['HOST'] : []),
    ],
    rows: brokers.map((one) => [
      String(one.id),
      one.state,
      one.endpoints.map(addressText).join(','),
      one.rack ?? '-',
      String(one.leads.length),
      String(one.holds.length),
      one.isController ? 'active' : '-',
      ...(isShared ? [String(one.hostId)] : []),
    ]),
  })
}

async function describe(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const brokerId = parseInteger(id, { what: 'sluice broker describe' })
  const cluster = await withClientWarnIfStale(shell, async (client) =>
    client.admin.describeCluster({ topics: 'all' }),
  )
  const printed = brokerJson(brokerOf(cluster, brokerId), cluster)
  await shell.printTable(printed, {
    head: ['FIELD', 'VALUE'],
    rows: Object.entries(printed).map(([key, value]) => [
      key,
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  })
}

async function safeToStop(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const brokerId = parseInteger(id, { what: 'sluice broker safe-to-stop' })
  const state = await withClient(shell, async (client) => {
    const cluster = await client.admin.describeCluster({ topics: 'all' })
    brokerOf(cluster, brokerId)
    return gatherStop(client, { id: brokerId, known: cluster, ...fanOutOptions(shell) })
  })
  printFindings(shell, checkStop(brokerId, state))
}

/** Throws `CommandError` if no broker has this ID. */
function brokerOf({ brokers }: MetadataResponse, id: number): BrokerDescription {
  const found = brokers.find((broker) => broker.id === id)
  if (found !== undefined) return found
  const ids = brokers.map((one) => one.id).join(', ')
  throw new CommandError('FAILED', `Broker ${id} does not exist. Registered brokers: ${ids}.`)
}

interface PrintedBroker {
  readonly id: number
  readonly state: BrokerState
  readonly demotion?: BrokerDescription['demotion']
  readonly epoch: number
  readonly rack: string | null
  /** The ID of the first broker on the same host. */
  readonly hostId: number
  readonly endpoints: BrokerDescription['endpoints']
  readonly isController: boolean
  readonly leads: readonly string[]
  readonly holds: readonly string[]
}

function brokerJson(broker: BrokerDescription, cluster: MetadataResponse): PrintedBroker {
  const partitions = cluster.topics.flatMap((topic) =>
    topic.partitions.map((one) => ({ ...one, name: `${topic.name}-${one.partition}` })),
  )
  return {
    id: broker.id,
    state: brokerStateOf(broker),
    ...(broker.demotion && { demotion: broker.demotion }),
    epoch: broker.epoch,
    rack: broker.rack ?? null,
    hostId: hostIdOf(broker),
    endpoints: broker.endpoints,
    isController: cluster.controllerId === broker.id,
    leads: partitions.filter((one) => one.leader === broker.id).map((one) => one.name),
    holds: partitions.filter((one) => one.replicas.includes(broker.id)).map((one) => one.name),
  }
}

/** `sluice broker demote|reinstate`: orders and ends the state that the controller gives a degraded broker. */
function addDemoteCommands(broker: Command): void {
  broker
    .command('demote <id>')
    .description("Move a broker's leaderships away, and stop writes from waiting for it")
    .option('--no-wait', 'do not wait until the leaderships have moved')
    .action(demote)
  broker.command('reinstate <id>').description('End the demotion of a broker').action(reinstate)
}

async function demote(
  id: string,
  { wait }: { readonly wait: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker demote' })
  const leads = await withClient(shell, async ({ admin }) => {
    const ids = await admin.demoteBroker(broker)
    for (const sinceMs = performance.now(); ;) {
      const cluster = await admin.describeCluster({ topics: 'all' })
      if (!wait || hasHandedOver(cluster, ids))
        return partitionNamesWhere(cluster, ({ leader = -1 }) => ids.includes(leader))
      await waitForNextPoll(
        shell,
        sinceMs,
        `Broker ${broker} is demoted, but still leads partitions. To list them: sluice broker describe ${broker}`,
      )
    }
  })
  shell.printResult(
    { broker, leads },
    `Broker ${broker} is demoted. To end that: sluice broker reinstate ${broker}`,
  )
  if (wait && leads.length > 0)
    shell.note(
      `It still leads ${abbreviatedList(leads)}, because no healthier replica can take over.`,
    )
}

function hasHandedOver(cluster: MetadataResponse, ids: readonly number[]): boolean {
  const severity = (id: number): number =>
    severityOf(cluster.brokers.find((one) => one.id === id)?.demotion?.cause)
  const movable = partitionNamesWhere(
    cluster,
    ({ leader = -1, isr }) =>
      ids.includes(leader) && isr.some((id) => severity(id) < severity(leader)),
  )
  return ids.every((id) => severity(id) > 0) && movable.length === 0
}

async function reinstate(id: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const broker = parseInteger(id, { what: 'sluice broker reinstate' })
  await withClient(shell, async ({ admin }) => admin.reinstateBroker(broker))
  shell.printResult(
    { broker },
    `Broker ${broker} is not demoted. It rejoins each ISR once it has caught up.`,
  )
}
