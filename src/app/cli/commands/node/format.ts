/**
 * `sluice format`: formats the storage directories of a new node, and records the initial voters of the metadata
 * quorum.
 */
import { type Command } from 'commander'
import { parseListener } from '../../../../base/listener-name.ts'
import { clusterId, directoryId, isUuid, nodeId } from '../../../../base/id.ts'
import { type Settings } from '../../../../config/settings.ts'
import { type FormattedNode, type InitialController } from '../../../../node/format-node.ts'
import { CommandError } from '../../../operations/failure.ts'
import { configOption, readNodeConfig } from '../../node-config.ts'
import { collect, Shell } from '../../shell.ts'
import { repeated } from '../../../../base/repeated.ts'
import { type UserScramCredentialRecord } from '../../../../cluster/metadata/core/records/security.ts'
import {
  iterationsMax,
  iterationsMin,
  scramMechanisms,
} from '../../../../protocol/core/security/scram.ts'
import { newCredential } from '../../../../client/admin/security-admin.ts'

/** The options that bootstrap a node: its cluster ID, and the cluster's initial voters and users. */
export interface BootstrapOptions {
  readonly clusterId?: string
  /** False for a controller that joins a running quorum. */
  readonly initialControllers?: string | false
  readonly standalone?: boolean
  /** The initial SCRAM users. */
  readonly addScram?: readonly string[]
}

interface FormatOptions extends BootstrapOptions {
  readonly config?: readonly string[]
  readonly set?: readonly string[]
  readonly ignoreFormatted?: boolean
}

/** How long a node with an empty disk waits for other controllers that were started with it. */
const othersStartMs = 3000

const help = `
Generate each ID with sluice random-uuid. Give every node the same --initial-controllers list.

Examples:
  sluice format --config cluster/one-node/node-1.properties --standalone
  sluice format --config cluster/three-node/node-1.properties --cluster-id ID \\
      --initial-controllers 1@127.0.0.1:7093:DIR1,2@127.0.0.1:7193:DIR2,3@127.0.0.1:7293:DIR3
  sluice format --config node-1.properties --ignore-formatted   # after adding a directory to log.dirs
  sluice format --config node-3.properties --cluster-id ID --no-initial-controllers   # new controller or empty disk`

/** Adds the bootstrap options to `sluice format` or `sluice start`. */
export function addBootstrapOptions(command: Command): Command {
  return command
    .option('--cluster-id <id>', 'cluster ID, the same on every node (default: a random ID)')
    .option('--initial-controllers <id@host:port:dirid,…>', 'initial voters of the metadata quorum')
    .option(
      '--no-initial-controllers',
      'join a running cluster as an observer, to be added as a voter later',
    )
    .option('--standalone', 'make this node the only voter')
    .option(
      '--add-scram <user>',
      "initial user: 'SCRAM-SHA-256=[name=admin,password=…]' (repeatable)",
      collect,
    )
}

export function addCommand(program: Command): void {
  addBootstrapOptions(
    program
      .command('format')
      .description(
        'Format the storage directories of a new node. Never changes a non-empty directory.',
      )
      .option(...configOption)
      .option('--set <key=value>', 'override a setting (repeatable)', collect),
  )
    .option('--ignore-formatted', 'skip directories that are already formatted for this node')
    .addHelpText('after', help)
    .action(async (options: FormatOptions, command: Command) => {
      await format(options, Shell.of(command))
    })
}

async function format(options: FormatOptions, shell: Shell): Promise<void> {
  const { settings } = await readNodeConfig(shell, { file: options.config, set: options.set ?? [] })
  const { cluster, formatted } = await formatWith(settings, options, shell)
  shell.printResult(
    {
      clusterId: cluster,
      nodeId: settings['node.id'],
      metadata: formatted.metadata,
      data: formatted.data,
    },
    describe(settings, cluster, formatted),
  )
}

/**
 * Implements `sluice start --format-if-new`: formats the node unless its metadata directory is already formatted.
 * Throws without changing anything if the directories contain other files.
 */
export async function formatIfNew(
  settings: Settings,
  quorum: BootstrapOptions,
  shell: Shell,
): Promise<void> {
  if ((await formattedClusterId(settings)) !== undefined) return
  const options = { ...quorum, waitMs: othersStartMs }
  const { cluster, formatted } = await formatWith(settings, options, shell)
  shell.note(`Formatted. ${describe(settings, cluster, formatted)}`)
}

async function formatWith(
  settings: Settings,
  options: BootstrapOptions & Pick<FormatOptions, 'ignoreFormatted'> & { readonly waitMs?: number },
  shell: Shell,
): Promise<{ readonly cluster: string; readonly formatted: FormattedNode }> {
  const { systemEntropy } = await import('../../../../host/system/system-entropy.ts')
  const entropy = systemEntropy()
  const isAdding = options.ignoreFormatted === true
  const known = isAdding ? await formattedClusterId(settings) : undefined
  const cluster = options.clusterId ?? known ?? entropy.uuid()
  if (!isUuid(cluster))
    throw new CommandError(
      'USAGE',
      `--cluster-id takes 22 characters of base64url, not '${cluster}'. To generate one: sluice random-uuid`,
    )
  const isJoining = options.initialControllers === false
  rejectTwoQuorums(options)
  const initialControllers =
    options.standalone === true
      ? [standalone(settings, entropy.uuid())]
      : parseControllers(isJoining ? '' : (options.initialControllers ?? ''))
  if (isJoining && options.clusterId === undefined && known === undefined)
    throw new CommandError(
      'USAGE',
      '--no-initial-controllers needs the --cluster-id of the running cluster. To see it: sluice quorum status',
    )
  const isNew = known === undefined && !isJoining
  if (isNew && settings['process.roles'].includes('controller') && initialControllers.length === 0)
    throw new CommandError(
      'USAGE',
      'A controller needs --initial-controllers, --standalone for a single-node quorum, or --no-initial-controllers to join a running cluster.',
    )
  const isReplacement =
    isNew && (await replacesVoter(settings, { cluster, initialControllers }, options.waitMs))
  const formatted = await formatDirectories(settings, {
    cluster,
    initialControllers: isReplacement ? [] : initialControllers,
    ignoreFormatted: isAdding,
    users: options.addScram ?? [],
    note: shell.note.bind(shell),
  })
  if (isReplacement) shell.note(replacementNote(settings['node.id']))
  return { cluster, formatted }
}

function rejectTwoQuorums({
  initialControllers,
  standalone: isStandalone,
}: BootstrapOptions): void {
  if (isStandalone !== true) return
  if (initialControllers === false)
    throw new CommandError(
      'USAGE',
      '--standalone creates a quorum and --no-initial-controllers joins an existing one. Use only one of them.',
    )
  if (typeof initialControllers === 'string')
    throw new CommandError(
      'USAGE',
      '--standalone makes this node the only voter, and --initial-controllers lists the voters. Use only one of them.',
    )
}

/** Whether this node's initial directory ID belonged to a disk that is gone. */
async function replacesVoter(
  settings: Settings,
  {
    cluster,
    initialControllers,
  }: { readonly cluster: string; readonly initialControllers: readonly InitialController[] },
  waitMs = 0,
): Promise<boolean> {
  const self = initialControllers.find((one) => one.nodeId === settings['node.id'])
  const others = initialControllers.filter((one) => one !== self)
  if (self === undefined || others.length === 0) return false
  const [{ hasBeenVoter }, { quorumPorts }] = await Promise.all([
    import('../../../../node/format-node.ts'),
    import('../../../server/quorum-ports.ts'),
  ])
  const ports = quorumPorts(settings)
  return (
    ports !== undefined &&
    hasBeenVoter(ports, { clusterId: clusterId(cluster), self, others, waitMs })
  )
}

function replacementNote(id: number): string {
  return `Node ${id} was a voter with a disk that is gone, so it joins as an observer with a new directory ID. Once it runs, remove the old voter: sluice quorum remove-voter ${id}\nThen add the new one: sluice quorum add-voter ${id}`
}

/** The cluster ID of the node's metadata directory, or undefined if the directory is not formatted. */
/** Undefined if the node's metadata directory is not formatted. */
export async function formattedClusterId(settings: Settings): Promise<string | undefined> {
  const [{ readClusterId, pathsOf }, { storagePorts }] = await Promise.all([
    import('../../../../node/directories.ts'),
    import('../../../server/storage-ports.ts'),
  ])
  return readClusterId(storagePorts().files, pathsOf(settings).metadata)
}

async function formatDirectories(
  settings: Settings,
  options: {
    readonly cluster: string
    readonly initialControllers: readonly InitialController[]
    readonly ignoreFormatted: boolean
    readonly users: readonly string[]
    readonly note: Shell['note']
  },
): Promise<FormattedNode> {
  const [{ formatNode }, { storagePorts }] = await Promise.all([
    import('../../../../node/format-node.ts'),
    import('../../../server/storage-ports.ts'),
  ])
  return formatNode({
    ports: storagePorts(),
    settings,
    clusterId: clusterId(options.cluster),
    nodeId: nodeId(settings['node.id']),
    initialControllers: options.initialControllers,
    ignoreFormatted: options.ignoreFormatted,
    firstUsers: await initialUsers(options.users, options.note),
  })
}

function describe(settings: Settings, cluster: string, formatted: FormattedNode): string {
  const paths = [...formatted.data, formatted.metadata].map(
    (one) => `  ${one.path} (directory ${one.directoryId})`,
  )
  return [`Node ${settings['node.id']} of cluster ${cluster}:`, ...paths].join('\n')
}

/** This node as the only voter, with the address of its controller listener and a new directory ID. */
function standalone(settings: Settings, directory: string): InitialController {
  const names = settings['controller.listener.names']
  const all = [...settings['advertised.listeners'], ...settings.listeners]
  const endpoint = all.map(parseListener).find((one) => names.includes(one?.listener ?? ''))
  if (endpoint === undefined)
    throw new CommandError(
      'USAGE',
      '--standalone needs a controller listener in the listeners setting.',
    )
  return {
    nodeId: nodeId(settings['node.id']),
    directoryId: directoryId(directory),
    endpoint,
  }
}

function parseControllers(text: string): readonly InitialController[] {
  return text
    .split(',')
    .filter((item) => item !== '')
    .map((item) => {
      const [, id = '', host = '', port = '', directory = ''] =
        /^(\d+)@\[?(.+?)\]?:(\d+):([A-Za-z0-9_-]{22})$/.exec(item.trim()) ?? []
      if (id === '')
        throw new CommandError(
          'USAGE',
          `--initial-controllers takes id@host:port:directory-id, not '${item}'. To generate a directory ID: sluice random-uuid`,
        )
      return {
        nodeId: nodeId(Number(id)),
        directoryId: directoryId(directory),
        endpoint: { listener: 'CONTROLLER', host, port: Number(port) },
      }
    })
}

// Parses the `--add-scram` option of `sluice format`, which has the syntax of kafka-storage.sh.

/**
 * Creates the credential records of a cluster's initial users from arguments such as
 * `SCRAM-SHA-256=[name=admin,password=secret,iterations=4096]`.
 */
async function initialUsers(
  texts: readonly string[],
  note: (text: string) => void,
): Promise<readonly UserScramCredentialRecord[]> {
  const { systemPasswords } = await import('../../../../host/system/security/system-passwords.ts')
  const users = texts.map((text) => parseScramUser(text, note))
  // @warning input: `--add-scram` names a user twice, and the last password applies.
  for (const user of repeated(users.map(({ name, mechanism }) => `${name} for ${mechanism}`)))
    note(`Warning: --add-scram gives ${user} more than once. Only the last password is used.`)
  return Promise.all(
    users.map(async (user): Promise<UserScramCredentialRecord> => {
      const { mechanism, name, password, iterations } = user
      const credential = await newCredential(systemPasswords, mechanism, { password, iterations })
      return { type: 'user-scram-credential', name, mechanism, ...credential }
    }),
  )
}

/** Parses one `--add-scram` argument. As in Kafka, quotes around a value are stripped. */
export function parseScramUser(
  text: string,
  note: (text: string) => void,
): {
  readonly mechanism: UserScramCredentialRecord['mechanism']
  readonly name: string
  readonly password: string
  readonly iterations: number
} {
  const [, word, fields = ''] = /^(SCRAM-SHA-\d+)=\[(.*)\]$/.exec(text.trim()) ?? []
  const mechanism = scramMechanisms.find((each) => each === word)
  const valueAt = (field: RegExp): string | undefined =>
    field.exec(fields)?.[1]?.replace(/^"(.*)"$/, '$1')
  const name = valueAt(/(?:^|,)name=([^,]+)/) ?? ''
  // A password may contain commas. A given salt is ignored, because the password works equally with a random one.
  const password = valueAt(/(?:^|,)password=(.+?)(?:,(?:name|iterations|salt)=.*)?$/) ?? ''
  const count = valueAt(/(?:^|,)iterations=([^,]*)/) ?? `${iterationsMin}`
  const iterations = Number(/^\d+/.exec(count)?.[0] ?? iterationsMin)
  const isInRange = iterations >= iterationsMin && iterations <= iterationsMax
  if (mechanism === undefined || name === '' || password === '' || !isInRange)
    throw new CommandError(
      'USAGE',
      "--add-scram takes 'SCRAM-SHA-256=[name=admin,password=…]', with optional iterations=4096 to 16384.",
    )
  if (!/^\d+$/.test(count))
    note(`The iteration count of --add-scram is not an integer. Using ${iterations}.`)
  return { mechanism, name, password, iterations }
}
