/**
 * `sluice quorum …`: shows the metadata quorum as its leader sees it, changes its voters, and recovers it after the
 * loss of a majority.
 */
import { type Command } from 'commander'
import {
  type DescribeQuorumResponse,
  type QuorumReplica,
  type ReplicaKey,
} from '../../../../protocol/core/api/quorum.ts'
import { type SurvivingLog } from '../../../../node/recover-quorum.ts'
import { readNodeConfig } from '../../node-config.ts'
import { type Client } from '../../../sdk/client.ts'
import { confirm } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { exitStatus } from '../../../operations/failure.ts'
import { collect, Shell } from '../../shell.ts'
import { replicaStatusOf } from '../../../operations/node-status.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { resolve } from 'node:path'
import { assert } from '../../../../base/assert.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'

const help = `
Examples:
  sluice quorum status --json
  sluice quorum replication
  sluice quorum add-voter 4
  sluice quorum remove-voter 3
  sluice quorum recover --config node-1.properties --lost-brokers 2,3`

const replaceHelp = `
To replace controller 3 after a disk loss, while a majority of the controllers is running:
  sluice format --config node-3.properties --cluster-id ID --no-initial-controllers   # ID: see sluice quorum status
  sluice start --config node-3.properties     # the node joins as an observer
  sluice quorum remove-voter 3                # remove the voter with the lost disk
  sluice quorum add-voter 3                   # add the voter with the new disk
In a local cluster, the configuration is .sluice/cluster/node-3/node.properties, and sluice cluster start 3 starts the node.`

const recoverHelp = `
Use this only when most controllers have lost their disks. It makes one surviving controller the only voter.
  1. Stop all nodes.
  2. On each surviving controller, see where its metadata ends, and which partitions are lost. Nothing changes until you confirm:
       sluice quorum recover --config node-1.properties --lost-brokers 2,3
     Brokers have a copy of the metadata too. To use it, give the broker the controller role and a controller listener.
  3. Confirm on the node whose metadata ends last.
  4. Start the other surviving nodes, then that node. Each partition is led by its most complete surviving replica.
  5. Start the lost nodes with empty disks. Partitions below min.insync.replicas can be read and written once they have caught up:
       sluice start --config node-2.properties --format-if-new --cluster-id ID --no-initial-controllers
  6. Make the other controllers voters again:
       sluice quorum add-voter 2
  7. Restart the lost partitions, if there are any, with empty logs:
       sluice elect unclean`

export function addCommand(program: Command): void {
  const quorum = program
    .command('quorum')
    .description('Inspect, change or recover the metadata quorum.')
    .addHelpText('after', help)
  quorum
    .command('status')
    .description('Show the leader, epoch, high watermark, voters and observers')
    .action(status)
  quorum
    .command('replication')
    .description('Show the log end offset and lag of each replica')
    .action(replication)
  quorum
    .command('add-voter <id>')
    .description('Promote an observer controller to a voter')
    .option('--directory-id <id>', 'directory ID, if two running nodes have this node ID')
    .addHelpText('after', replaceHelp)
    .action(async (id: string, options: ChangeOptions, command: Command) => {
      const nodeId = parseInteger(id, { what: 'sluice quorum add-voter' })
      await changeVoters(Shell.of(command), `Node ${nodeId} is now a voter.`, async ({ admin }) =>
        admin.addVoter(nodeId, options),
      )
    })
  quorum
    .command('remove-voter <id>')
    .description('Remove a voter from the quorum')
    .option('--directory-id <id>', 'fail unless the voter has this directory ID')
    .addHelpText('after', replaceHelp)
    .action(async (id: string, options: ChangeOptions, command: Command) => {
      const nodeId = parseInteger(id, { what: 'sluice quorum remove-voter' })
      await changeVoters(
        Shell.of(command),
        `Node ${nodeId} is no longer a voter.`,
        async ({ admin }) => admin.removeVoter(nodeId, options),
      )
    })
  quorum
    .command('recover')
    .description('Rebuild the quorum from one surviving controller after a majority is lost')
    .option(
      '-c, --config <file>',
      'configuration file of this node, which must be stopped (repeatable)',
      collect,
    )
    .option('--set <key=value>', 'override a setting (repeatable)', collect)
    .option(
      '--lost-brokers <ids>',
      "brokers whose log directories are lost, or 'none' (default: those of the other voters)",
    )
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', recoverHelp)
    .action(recover)
  addRestoreMetadata(quorum)
}

interface RecoverOptions {
  readonly config?: readonly string[]
  readonly set?: readonly string[]
  readonly lostBrokers?: string
  readonly yes?: boolean
}

/** Works directly on the files of a stopped node. */
async function recover(options: RecoverOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const [{ recoverQuorum }, { storagePorts }] = await Promise.all([
    import('../../../../node/recover-quorum.ts'),
    import('../../../server/storage-ports.ts'),
  ])
  const { settings } = await readNodeConfig(shell, { file: options.config, set: options.set ?? [] })
  let found: SurvivingLog | undefined
  const isRecovered = await recoverQuorum({
    ports: storagePorts(),
    settings,
    ...(options.lostBrokers !== undefined && { lostBrokers: brokerIdsOf(options.lostBrokers) }),
    confirm: async (survivor) => {
      found = survivor
      shell.note(describeSurvivor(survivor))
      // @warning hardware: `quorum recover` lists what was lost with the disks, and needs a confirmation.
      shell.note(describeLoss(survivor))
      return (
        options.yes ??
        (await confirm(`Continue with node ${survivor.nodeId} as the only voter?`)) ??
        false
      )
    },
  })
  const next = isRecovered
    ? `Node ${found?.nodeId ?? ''} is the only voter now. Start the other surviving nodes, then this one. For the remaining steps see: sluice quorum recover --help`
    : 'Nothing was changed. To recover from this node without confirmation, add --yes.'
  if (!isRecovered) process.exitCode = exitStatus.failed
  shell.printResult({ ...found, isRecovered }, next)
}

function describeSurvivor({ nodeId, voters, endOffset, epoch, writtenAtMs }: SurvivingLog): string {
  const since = writtenAtMs === undefined ? '' : `, written ${new Date(writtenAtMs).toISOString()}`
  return `Node ${nodeId} has the cluster's metadata up to offset ${endOffset}, epoch ${epoch}${since}. The voters were ${voters.join(', ')}.
Later metadata changes are lost: topics, settings, users, ACLs and ISR changes. Records that were
acknowledged later may also be lost.
All other nodes must be stopped. The lost controllers must rejoin with empty disks: with their old disks they would form a second quorum.`
}

function brokerIdsOf(text: string): readonly number[] {
  if (text === 'none') return []
  return text.split(',').map((id) => parseInteger(id.trim(), { what: '--lost-brokers' }))
}

function describeLoss({ lostBrokers, lostPartitions, incompletePartitions }: SurvivingLog): string {
  const listOf = (items: readonly (string | number)[]): string =>
    items.length === 0 ? 'none' : items.join(', ')
  const namesOf = (partitions: SurvivingLog['lostPartitions']): string =>
    listOf(partitions.map(({ topic, partition }) => `${topic}-${partition}`))
  return `Brokers whose disks are treated as lost: ${listOf(lostBrokers)}. If that is wrong, specify them with --lost-brokers.
Lost partitions (no replica is left): ${namesOf(lostPartitions)}
Partitions that may lose their newest records (only out-of-sync replicas are left): ${namesOf(incompletePartitions)}`
}

interface ChangeOptions {
  readonly directoryId?: string
}

/** Changes the voter set and prints the new one. */
async function changeVoters(
  shell: Shell,
  done: string,
  request: (client: Client) => Promise<readonly ReplicaKey[]>,
): Promise<void> {
  const { keys, observers } = await withClient(shell, async (client) => ({
    keys: await request(client),
    observers: (await client.admin.describeQuorum().catch(() => undefined))?.observers ?? [],
  }))
  const voters = keys.map(({ nodeId, directoryId }) => ({ id: nodeId, directoryId }))
  shell.printResult({ voters }, `${done} The voters are ${voters.map(({ id }) => id).join(', ')}.`)
  if (voters.length !== 2) return
  const other = observers.find(({ endpoint }) => endpoint !== undefined)
  const risk = 'A quorum of two voters tolerates no failure: metadata changes need a majority.'
  // @warning advice: A quorum of two voters tolerates no failure.
  shell.note(
    other === undefined
      ? `${risk} Start another controller and add it as a voter: sluice quorum add-voter --help`
      : `${risk} To add a third voter: sluice quorum add-voter ${other.nodeId}`,
  )
}

async function status(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { quorum, clusterId } = await withClient(shell, async ({ admin }) => ({
    quorum: await admin.describeQuorum(),
    clusterId: (await admin.describeCluster()).clusterId,
  }))
  const voters = quorum.voters.map((one) => replicaStatusOf(one, quorum))
  const observers = quorum.observers.map((one) => replicaStatusOf(one, quorum))
  const { leaderId, epoch, highWatermark, logStartOffset, snapshot } = quorum
  const newest = snapshot ?? null
  await shell.printTable(
    {
      clusterId,
      leaderId,
      epoch,
      highWatermark,
      logStartOffset,
      snapshot: newest,
      voters,
      observers,
    },
    {
      head: ['FIELD', 'VALUE'],
      rows: [
        ['cluster ID', clusterId],
        ['leader', String(leaderId)],
        ['epoch', String(epoch)],
        ['high watermark', String(highWatermark)],
        ['log start', String(logStartOffset)],
        ['newest snapshot', snapshot === undefined ? 'none' : `up to ${snapshot.endOffset}`],
        ['voters', voters.map(({ id }) => id).join(',')],
        ['observers', observers.map(({ id }) => id).join(',')],
      ],
    },
  )
}

async function replication(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const quorum = await withClient(shell, async ({ admin }) => admin.describeQuorum())
  const replicas = [
    ...quorum.voters.map((one) => ({ ...replicaStatusOf(one, quorum), role: roleOf(one, quorum) })),
    ...quorum.observers.map((one) => ({ ...replicaStatusOf(one, quorum), role: 'observer' })),
  ]
  await shell.printTable(replicas, {
    head: ['ID', 'ROLE', 'DIRECTORY', 'LOG-END-OFFSET', 'LAG', 'LAG-MS', 'LAST-FETCH-MS'],
    rows: replicas.map((one) => [
      String(one.id),
      one.role,
      one.directoryId,
      ...(one.logEndOffset === null ? ['-', '-'] : [one.logEndOffset, one.lag].map(String)),
      String(Math.round(one.lagMs)),
      String(Math.round(one.lastFetchMs)),
    ]),
  })
}

function roleOf(replica: QuorumReplica, quorum: DescribeQuorumResponse): string {
  return replica.nodeId === quorum.leaderId ? 'leader' : 'follower'
}

const requestMsDefault = 30_000

const restoreHelp = `
A node names this command when it stops because the quorum lacks metadata that it has. Run it on that node's host, while the
other nodes are running. It lists the changes, and asks for confirmation. Then start the node.

Topics return with their records. Changes that the cluster has made since stay. A topic whose name is taken returns as
NAME.restored; to keep its name, first delete the newer topic.

Examples:
  sluice quorum restore-metadata /var/lib/sluice/metadata`

/** `sluice quorum restore-metadata`: returns committed metadata that the quorum lost, from a node that still has it. */
function addRestoreMetadata(quorum: Command): void {
  quorum
    .command('restore-metadata <directory>')
    .description(
      'Return lost metadata to the cluster, from the metadata directory of a stopped node',
    )
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', restoreHelp)
    .action(restore)
}

async function restore(
  directory: string,
  options: { readonly yes?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const [{ restoreMetadata }, { storagePorts }, { parseSettings }] = await Promise.all([
    import('../../../../node/recover-quorum.ts'),
    import('../../../server/storage-ports.ts'),
    import('../../../../config/parse.ts'),
  ])
  const defaults = parseSettings([])
  assert(defaults.ok, 'the default settings are valid')
  const result = await withClient(shell, async (client) =>
    restoreMetadata({
      ports: storagePorts(),
      path: resolve(directory),
      settings: defaults.settings,
      send: async (request) => {
        const cluster = client.connection()
        const atMs = cluster.ports.clock.nowMs() + (shell.options.timeoutMs ?? requestMsDefault)
        return requestAnyBroker(cluster, 'restore-metadata', request, { deadline: { atMs } })
      },
      confirm: async ({ restored, skipped }) => {
        // @warning hardware: `quorum restore-metadata` lists the lost changes that stay undone, and needs a confirmation.
        shell.note(`${listOf('To restore', restored)}\n${listOf('Not to restore', skipped)}`)
        return options.yes ?? (await confirm('Restore this metadata?')) ?? false
      },
    }),
  )
  if (!result.isRestored) process.exitCode = exitStatus.failed
  shell.printResult(
    result,
    result.isRestored
      ? `The metadata is restored. Start node ${result.nodeId}, and wait until this command passes: sluice doctor`
      : 'Nothing was changed. To restore the metadata without confirmation, add --yes.',
  )
}

function listOf(title: string, changes: readonly string[]): string {
  return changes.length === 0 ? `${title}: nothing` : [`${title}:`, ...changes].join('\n  ')
}
