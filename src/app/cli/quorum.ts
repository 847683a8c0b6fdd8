/** `sluice quorum …`: shows the metadata quorum, as its leader sees it, and changes its voters. */
import { type Command } from 'commander'
import {
  type DescribeQuorumResponse,
  type QuorumReplica,
  type ReplicaKey,
} from '../../core/api/quorum.ts'
import { type LastCopy } from '../../engine/node/recover-quorum.ts'
import { readConfig } from '../config/read-config.ts'
import { type Client } from '../sdk/client.ts'
import { confirm } from './confirm.ts'
import { withClient } from './connect.ts'
import { exitStatus } from './failure.ts'
import { collect, Shell, wholeNumber } from './shell.ts'

const help = `
Examples:
  sluice quorum status --json
  sluice quorum replication`

const replaceHelp = `
To replace controller 3, whose disk is lost, while most of the controllers run:
  sluice format --config node-3.properties --cluster-id ID --no-initial-controllers   # ID: sluice quorum status
  sluice start --config node-3.properties     # it follows the quorum: sluice quorum status has it among the observers
  sluice quorum remove-voter 3                # takes the vote from the lost disk
  sluice quorum add-voter 3                   # gives one to the new disk
A node of sluice cluster has its settings in .sluice/cluster/node-3/node.properties; sluice cluster start 3 starts it.`

const recoverHelp = `
For the day when most controllers are lost for good, and with them the quorum: one that is left goes on alone. Stop all nodes first.
The command says what the node knows, then asks:
  sluice quorum recover --config node-1.properties
Ask each node that is left, and go on with the one whose copy ends last. Brokers have a copy, too: to go on with that of a broker, give it
the role controller and a controller listener. Then start this node, the brokers, and new controllers, which get their votes as here:
  sluice quorum add-voter --help`

export function addCommand(program: Command): void {
  const quorum = program
    .command('quorum')
    .description('The metadata quorum.')
    .addHelpText('after', help)
  quorum.command('status').description('leader, epoch, high watermark, replicas').action(status)
  quorum.command('replication').description('how far each replica is').action(replication)
  quorum
    .command('add-voter <id>')
    .description('make a controller that follows the quorum a voter')
    .option('--directory-id <id>', 'which one is meant, while two nodes of this id run')
    .addHelpText('after', replaceHelp)
    .action(async (id: string, options: ChangeOptions, command: Command) => {
      const nodeId = wholeNumber(id, { what: 'sluice quorum add-voter' })
      await change(Shell.of(command), `Node ${nodeId} is a voter.`, async ({ admin }) =>
        admin.addVoter(nodeId, options),
      )
    })
  quorum
    .command('remove-voter <id>')
    .description('take a voter out of the quorum')
    .option('--directory-id <id>', 'refuse if the voter has another directory')
    .addHelpText('after', replaceHelp)
    .action(async (id: string, options: ChangeOptions, command: Command) => {
      const nodeId = wholeNumber(id, { what: 'sluice quorum remove-voter' })
      await change(Shell.of(command), `Node ${nodeId} is no voter any more.`, async ({ admin }) =>
        admin.removeVoter(nodeId, options),
      )
    })
  quorum
    .command('recover')
    .description('go on with one controller that is left, when most of them are lost')
    .option('-c, --config <file>', 'settings of this node, which does not run')
    .option('--set <key=value>', 'a setting (repeatable)', collect)
    .option('--yes', 'do not ask')
    .addHelpText('after', recoverHelp)
    .action(recover)
}

interface RecoverOptions {
  readonly config?: string
  readonly set?: readonly string[]
  readonly yes?: boolean
}

/** Works on the files of a node that does not run. */
async function recover(options: RecoverOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const [{ recoverQuorum }, { storagePorts }] = await Promise.all([
    import('../../engine/node/recover-quorum.ts'),
    import('../server/storage-ports.ts'),
  ])
  const { settings } = await readConfig({ file: options.config, set: options.set ?? [] })
  let found: LastCopy | undefined
  const isRecovered = await recoverQuorum({
    ports: storagePorts(),
    settings,
    decide: async (copy) => {
      found = copy
      shell.note(describeCopy(copy))
      return options.yes ?? (await confirm(`Go on with node ${copy.nodeId} alone?`)) ?? false
    },
  })
  const next = isRecovered
    ? `Node ${found?.nodeId ?? ''} is the only voter now. Start it, then the brokers.`
    : 'Nothing was changed. To go on with this copy without a question: --yes'
  if (!isRecovered) process.exitCode = exitStatus.failed
  shell.answer({ ...found, isRecovered }, next)
}

function describeCopy({ nodeId, voters, endOffset, epoch, writtenAtMs }: LastCopy): string {
  const since = writtenAtMs === undefined ? '' : `, written ${new Date(writtenAtMs).toISOString()}`
  return `Node ${nodeId} has the cluster's metadata up to offset ${endOffset}, epoch ${epoch}${since}. The voters were ${voters.join(', ')}.
What the cluster decided later is lost: topics, settings, users and rights, and which replicas were in sync. Records that were
acknowledged later may be lost with it.
No other node may run now. The lost controllers may come back only with empty disks: with the old ones they would be a second quorum.`
}

interface ChangeOptions {
  readonly directoryId?: string
}

/** Changes the voters and prints those that there are then. */
async function change(
  shell: Shell,
  done: string,
  ask: (client: Client) => Promise<readonly ReplicaKey[]>,
): Promise<void> {
  const { keys, observers } = await withClient(shell, async (client) => ({
    keys: await ask(client),
    observers: (await client.admin.describeQuorum().catch(() => undefined))?.observers ?? [],
  }))
  const voters = keys.map(({ nodeId, directoryId }) => ({ id: nodeId, directoryId }))
  shell.answer({ voters }, `${done} The voters are ${voters.map(({ id }) => id).join(', ')}.`)
  if (voters.length !== 2) return
  const other = observers.find(({ endpoint }) => endpoint !== undefined)
  const risk = 'Neither of two voters may fail: without a majority nothing can be changed.'
  shell.note(
    other === undefined
      ? `${risk} Start one more controller, and give it a vote: sluice quorum add-voter --help`
      : `${risk} This gives one more controller a vote: sluice quorum add-voter ${other.nodeId}`,
  )
}

export interface PrintedReplica {
  readonly id: number
  readonly directoryId: string
  readonly logEndOffset: number
  readonly lag: number
  readonly lagMs: number
  readonly lastFetchMs: number
}

async function status(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { quorum, clusterId } = await withClient(shell, async ({ admin }) => ({
    quorum: await admin.describeQuorum(),
    clusterId: (await admin.describeCluster()).clusterId,
  }))
  const voters = quorum.voters.map((one) => print(one, quorum))
  const observers = quorum.observers.map((one) => print(one, quorum))
  const { leaderId, epoch, highWatermark, logStartOffset, snapshot } = quorum
  const newest = snapshot ?? null
  await shell.answerTable(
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
        ['cluster id', clusterId],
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
    ...quorum.voters.map((one) => ({ ...print(one, quorum), role: roleOf(one, quorum) })),
    ...quorum.observers.map((one) => ({ ...print(one, quorum), role: 'observer' })),
  ]
  await shell.answerTable(replicas, {
    head: ['ID', 'ROLE', 'DIRECTORY', 'LOG-END-OFFSET', 'LAG', 'LAG-MS', 'LAST-FETCH-MS'],
    rows: replicas.map((one) => [
      String(one.id),
      one.role,
      one.directoryId,
      String(one.logEndOffset),
      String(one.lag),
      String(Math.round(one.lagMs)),
      String(Math.round(one.lastFetchMs)),
    ]),
  })
}

function roleOf(replica: QuorumReplica, quorum: DescribeQuorumResponse): string {
  return replica.nodeId === quorum.leaderId ? 'leader' : 'follower'
}

/** A replica of the metadata log as `--json` has it. */
export function print(replica: QuorumReplica, quorum: DescribeQuorumResponse): PrintedReplica {
  const leader = quorum.voters.find((one) => one.nodeId === quorum.leaderId)
  return {
    id: replica.nodeId,
    directoryId: replica.directoryId,
    logEndOffset: replica.logEndOffset,
    lag: Math.max(0, (leader?.logEndOffset ?? quorum.highWatermark) - replica.logEndOffset),
    lagMs: replica.lagMs,
    lastFetchMs: replica.lastFetchMs,
  }
}
