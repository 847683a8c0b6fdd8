/** `sluice cluster …`: manages a local cluster whose nodes are background processes on this host. */
import { readFile } from 'node:fs/promises'
import { type Command } from 'commander'
import { commandLine } from '../../../../base/command-line.ts'
import { fullDisks } from '../../../local-cluster/full-disks.ts'
import { LocalCluster, type LocalClusterStatus } from '../../../local-cluster/local-cluster.ts'
import { logFileOf } from '../../../local-cluster/node-process.ts'
import { type Readiness, readinessOf } from '../../../local-cluster/readiness.ts'
import { readState } from '../../../local-cluster/state-file.ts'
import { confirm } from '../../confirm.ts'
import { warnIfClusterExists } from './existing-cluster.ts'
import { CommandError } from '../../../operations/failure.ts'
import { collect, Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

interface ClusterOptions {
  readonly dir: string
}

interface UpOptions extends ClusterOptions {
  readonly nodes?: string
  readonly processes?: string
  readonly splitRoles?: boolean
  readonly ports: string
  readonly set?: readonly string[]
}

const defaultDir = '.sluice/cluster'
const readinessMsMax = 5000

const help = `
Each node is a background process that keeps running after the shell exits.

Examples:
  sluice cluster up                    # three nodes, with data in ${defaultDir}
  sluice cluster up --nodes 1 --ports auto --dir /tmp/one
  sluice cluster status
  sluice cluster logs 2
  sluice cluster stop 2
  sluice cluster start 2
  sluice cluster restart 2
  sluice cluster kill 2                # simulate a crash
  sluice cluster pause 2               # simulate a hang
  sluice cluster resume 2
  sluice cluster down
  sluice cluster wipe --yes`

export function addCommand(program: Command): void {
  const cluster = program
    .command('cluster')
    .description('Run a local cluster of background processes.')
    .addHelpText('after', help)
  addSubcommand(
    cluster,
    'up',
    'Start all nodes, formatting them if new, and wait until they are ready',
  )
    .option('--nodes <n>', 'number of brokers (default: 3, or the size of the existing cluster)')
    .option('--processes <n>', 'broker processes per node of a new cluster, on free ports')
    .option('--split-roles', 'run three dedicated controllers in addition to the brokers')
    .option(
      '--ports <default|auto>',
      'default: 7092, 7192, 7292, …; auto: any free ports',
      'default',
    )
    .option('--set <key=value>', 'setting for every node of a new cluster (repeatable)', collect)
    .action(up)
  addSubcommand(cluster, 'status', 'Show the ports, process and readiness of each node').action(
    status,
  )
  addSubcommand(cluster, 'down', 'Stop all nodes and keep their data').action(down)
  addSubcommand(cluster, 'wipe', 'Kill all nodes and delete the cluster directory')
    .option('--yes', 'do not ask for confirmation')
    .action(wipe)
  addSubcommand(cluster, 'logs <id>', 'Print the log of a node').action(logs)
  addNodeCommand(cluster, 'start', 'Start a node', async (local, id) => local.start(id))
  addNodeCommand(cluster, 'stop', 'Stop a node with a controlled shutdown', async (local, id) =>
    local.stop(id),
  )
  addNodeCommand(cluster, 'kill', 'Kill a node (SIGKILL)', async (local, id) => local.kill(id))
  addNodeCommand(cluster, 'pause', 'Pause a node (SIGSTOP)', async (local, id) => local.pause(id))
  addNodeCommand(cluster, 'resume', 'Resume a paused node (SIGCONT)', async (local, id) =>
    local.resume(id),
  )
  addNodeCommand(cluster, 'restart', 'Stop and start a node', async (local, id) => {
    await local.stop(id)
    return local.start(id)
  })
}

function addSubcommand(cluster: Command, name: string, summary: string): Command {
  return cluster
    .command(name)
    .description(summary)
    .option('--dir <dir>', 'directory of the cluster', defaultDir)
}

function addNodeCommand(
  cluster: Command,
  name: string,
  summary: string,
  act: (local: LocalCluster, id: number) => Promise<unknown>,
): void {
  addSubcommand(cluster, `${name} <id>`, summary).action(
    async (id: string, { dir }: ClusterOptions, command: Command) => {
      const local = new LocalCluster(dir)
      const node = parseInteger(id, { what: `sluice cluster ${name}`, min: 1 })
      const isReady = await act(local, node)
      const state = await local.status()
      const now = state.nodes.find((one) => one.id === node)
      const what = name === 'kill' && now?.state === 'stopped' ? 'killed' : now?.state
      const shell = Shell.of(command)
      shell.printResult(now, `Node ${node}: ${what ?? 'unknown'}.`)
      if (isReady === false)
        shell.note(
          `The node is waiting for more of the quorum's voters. To start all nodes: ${commandLine('cluster up', [], { dir })}`,
        )
    },
  )
}

async function up(options: UpOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  if (options.ports !== 'default' && options.ports !== 'auto')
    throw new CommandError('USAGE', `--ports takes default or auto, not '${options.ports}'.`)
  if ((await readState(options.dir)) !== undefined)
    warnIfClusterExists(command, ['processes', 'set'])
  shell.progress('Starting …')
  const state = await new LocalCluster(options.dir).up({
    nodeCount:
      options.nodes === undefined
        ? undefined
        : parseInteger(options.nodes, { what: '--nodes', min: 1, max: 99 }),
    isSplit: options.splitRoles === true,
    ports: options.ports,
    set: [...processesOf(options), ...(options.set ?? [])],
  })
  shell.endProgress()
  await print(shell, state)
}

/**
 * The settings for `--processes`. A port step of 0 selects free ports; fixed steps would collide with the next node's
 * ports.
 */
function processesOf({ processes }: UpOptions): readonly string[] {
  if (processes === undefined) return []
  const count = parseInteger(processes, { what: '--processes', min: 1 })
  return [`broker.processes=${count}`, 'broker.processes.port.step=0']
}

async function status({ dir }: ClusterOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const state = await new LocalCluster(dir).status()
  const timeoutMs = shell.options.timeoutMs ?? readinessMsMax
  const nodes = await Promise.all(
    state.nodes.map(async (node) => {
      const readiness: Readiness =
        node.state === 'running'
          ? await readinessOf(node.http, timeoutMs)
          : { isReady: false, whyNotReady: `Its process is ${node.state}.` }
      return { ...node, ...readiness }
    }),
  )
  for (const { id, state: now, whyNotReady } of nodes)
    if (now === 'running' && whyNotReady !== null)
      shell.note(`Node ${id} is running but not ready. ${whyNotReady}`)
  await print(shell, { ...state, nodes })
}

async function down({ dir }: ClusterOptions, command: Command): Promise<void> {
  const local = new LocalCluster(dir)
  await local.down()
  Shell.of(command).printResult(await local.status(), 'All nodes are stopped; their data is kept.')
}

async function wipe(options: ClusterOptions & { yes?: boolean }, command: Command): Promise<void> {
  const local = new LocalCluster(options.dir)
  await local.status()
  // Without a terminal there is no prompt, and the wipe proceeds.
  if (
    options.yes !== true &&
    (await confirm(`Delete ${options.dir} with all its records?`)) === false
  )
    throw new CommandError('FAILED', 'Nothing was deleted.')
  const outside = await local.wipe()
  const shell = Shell.of(command)
  shell.printResult({ dir: options.dir, wiped: true }, `Deleted ${options.dir}.`)
  for (const path of outside) shell.note(`Data outside that directory was kept: ${path}`)
}

async function logs(id: string, { dir }: ClusterOptions): Promise<void> {
  const node = parseInteger(id, { what: 'sluice cluster logs', min: 1 })
  const { nodes } = await new LocalCluster(dir).status()
  const found = nodes.find((one) => one.id === node)
  if (found === undefined)
    throw new CommandError('FAILED', `Node ${node} does not exist in ${dir}.`)
  process.stdout.write(await readFile(logFileOf(found.dir)))
}

async function print(shell: Shell, state: LocalClusterStatus): Promise<void> {
  const running = state.nodes.filter((node) => node.state === 'running')
  for (const sentence of await fullDisks(running)) shell.note(sentence)
  shell.note(`cluster ${state.clusterId}, bootstrap ${state.bootstrap}`)
  await shell.printTable(state, {
    head: ['ID', 'ROLES', 'STATE', 'PID', 'CLIENT', 'QUORUM', 'HTTP', 'DIR'],
    rows: state.nodes.map((node) => [
      String(node.id),
      node.roles.join(','),
      node.state,
      String(node.pid ?? '-'),
      node.grpc ?? '-',
      node.quorum ?? '-',
      node.http,
      node.dir,
    ]),
  })
}
