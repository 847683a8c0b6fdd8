/** `sluice cluster …`: a cluster of real processes on this machine, in the background. */
import { readFile } from 'node:fs/promises'
import { type Command } from 'commander'
import { commandLine } from '../../core/web/command-line.ts'
import { fullDisks } from '../local-cluster/disk-room.ts'
import { LocalCluster, type LocalClusterStatus } from '../local-cluster/local-cluster.ts'
import { logFileOf } from '../local-cluster/node-process.ts'
import { type Readiness, readinessOf } from '../local-cluster/readiness.ts'
import { confirm } from './confirm.ts'
import { CommandError } from './failure.ts'
import { collect, Shell, wholeNumber } from './shell.ts'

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
Examples:
  sluice cluster up                    three nodes, data kept in ${defaultDir}
  sluice cluster up --nodes 1 --ports auto --dir /tmp/one
  sluice cluster kill 2                as a crash; then: sluice cluster start 2
  sluice cluster logs 2`

export function addCommand(program: Command): void {
  const cluster = program
    .command('cluster')
    .description('A local cluster of real processes that survives the shell.')
    .addHelpText('after', help)
  sub(cluster, 'up', 'start every node, formatting a new directory; waits until all are ready')
    .option('--nodes <n>', 'how many brokers (default: 3, or as the cluster is)')
    .option('--processes <n>', 'brokers that each node of a new cluster runs, on free ports')
    .option('--split-roles', 'three controllers beside the brokers, in processes of their own')
    .option('--ports <default|auto>', 'default: 7092 + 100 × (i − 1) …; auto: free ones', 'default')
    .option('--set <key=value>', 'a setting of every node of a new cluster (repeatable)', collect)
    .action(up)
  sub(cluster, 'status', 'nodes, ports, processes and readiness').action(status)
  sub(cluster, 'down', 'stop every node').action(down)
  sub(cluster, 'wipe', 'kill every node and remove the directory')
    .option('--yes', 'do not ask')
    .action(wipe)
  sub(cluster, 'logs <id>', 'print the log of a node').action(logs)
  onNode(cluster, 'start', 'start a node', async (local, id) => local.start(id))
  onNode(cluster, 'stop', 'stop a node in a controlled way', async (local, id) => local.stop(id))
  onNode(cluster, 'kill', 'SIGKILL a node', async (local, id) => local.kill(id))
  onNode(cluster, 'pause', 'SIGSTOP a node', async (local, id) => local.pause(id))
  onNode(cluster, 'resume', 'SIGCONT a node', async (local, id) => local.resume(id))
  onNode(cluster, 'restart', 'stop and start a node', async (local, id) => {
    await local.stop(id)
    return local.start(id)
  })
}

function sub(cluster: Command, name: string, summary: string): Command {
  return cluster
    .command(name)
    .description(summary)
    .option('--dir <dir>', 'directory of the cluster', defaultDir)
}

function onNode(
  cluster: Command,
  name: string,
  summary: string,
  act: (local: LocalCluster, id: number) => Promise<unknown>,
): void {
  sub(cluster, `${name} <id>`, summary).action(
    async (id: string, { dir }: ClusterOptions, command: Command) => {
      const local = new LocalCluster(dir)
      const node = wholeNumber(id, { what: `sluice cluster ${name}`, min: 1 })
      const isReady = await act(local, node)
      const state = await local.status()
      const now = state.nodes.find((one) => one.id === node)
      const what = name === 'kill' && now?.state === 'stopped' ? 'killed' : now?.state
      const shell = Shell.of(command)
      shell.answer(now, `Node ${node}: ${what ?? 'unknown'}.`)
      if (isReady === false)
        shell.note(
          `It waits for other nodes, since too few voters of the quorum run: start all with: ${commandLine('cluster up', [], { dir })}`,
        )
    },
  )
}

async function up(options: UpOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  if (options.ports !== 'default' && options.ports !== 'auto')
    throw new CommandError('USAGE', `--ports takes default or auto, not '${options.ports}'.`)
  shell.progress('Starting …')
  const state = await new LocalCluster(options.dir).up({
    nodeCount:
      options.nodes === undefined
        ? undefined
        : wholeNumber(options.nodes, { what: '--nodes', min: 1, max: 99 }),
    isSplit: options.splitRoles === true,
    ports: options.ports,
    set: [...processesOf(options), ...(options.set ?? [])],
  })
  shell.endProgress()
  await print(shell, state)
}

/** The settings for `--processes`. With a step the ports of further brokers would meet those of the next node. */
function processesOf({ processes }: UpOptions): readonly string[] {
  if (processes === undefined) return []
  const count = wholeNumber(processes, { what: '--processes', min: 1 })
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
  Shell.of(command).answer(await local.status(), 'All nodes are stopped; their data is kept.')
}

async function wipe(options: ClusterOptions & { yes?: boolean }, command: Command): Promise<void> {
  const local = new LocalCluster(options.dir)
  await local.status()
  // A script gets no question.
  if (
    options.yes !== true &&
    (await confirm(`Remove ${options.dir} with all its records?`)) === false
  )
    throw new CommandError('FAILED', 'Nothing was removed.')
  const outside = await local.wipe()
  const shell = Shell.of(command)
  shell.answer({ dir: options.dir, wiped: true }, `${options.dir} is removed.`)
  for (const path of outside) shell.note(`Records outside of it stay: ${path}`)
}

async function logs(id: string, { dir }: ClusterOptions): Promise<void> {
  const node = wholeNumber(id, { what: 'sluice cluster logs', min: 1 })
  const { nodes } = await new LocalCluster(dir).status()
  const found = nodes.find((one) => one.id === node)
  if (found === undefined) throw new CommandError('FAILED', `There is no node ${node} in ${dir}.`)
  process.stdout.write(await readFile(logFileOf(found.dir)))
}

async function print(shell: Shell, state: LocalClusterStatus): Promise<void> {
  const running = state.nodes.filter((node) => node.state === 'running')
  for (const sentence of await fullDisks(running)) shell.note(sentence)
  shell.note(`cluster ${state.clusterId}, bootstrap ${state.bootstrap}`)
  await shell.answerTable(state, {
    head: ['ID', 'ROLES', 'STATE', 'PID', 'GRPC', 'QUORUM', 'HTTP', 'DIR'],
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
