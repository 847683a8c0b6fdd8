/**
 * `sluice dev`: runs a development cluster in the foreground. All nodes share this process but run the same code as
 * separate nodes. It prints one READY line and stops on Ctrl-C.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type Command } from 'commander'
import { warnIfClusterExists } from './existing-cluster.ts'
import { type Node } from '../../../../node/node.ts'
import { StartFailure } from '../../../../node/start-failure.ts'
import { removeCluster, requireClusterOrEmpty } from '../../../local-cluster/cluster-dir.ts'
import { openState } from '../../../local-cluster/relocate.ts'
import { type LocalClusterState, writeState } from '../../../local-cluster/state-file.ts'
import { killProcess } from '../../../server/exit-now.ts'
import { type HttpPort } from '../../../server/http-port.ts'
import { prepareProcess, tuneV8 } from '../../../server/prepare-process.ts'
import { CommandError, exitStatus } from '../../../operations/failure.ts'
import { collect, Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'

interface DevOptions {
  readonly brokers: string
  readonly dir: string
  readonly ports: string
  readonly memory?: boolean
  readonly fresh?: boolean
  readonly set?: readonly string[]
}

export function addCommand(program: Command): void {
  program
    .command('dev')
    .description('Run a development cluster in this process, until Ctrl-C.')
    .option('--brokers <n>', 'number of nodes', '3')
    .option('--dir <dir>', 'data directory', '.sluice/dev')
    .option('--memory', 'use a temporary directory, in RAM if possible, and delete it on exit')
    .option('--fresh', 'delete the data of an earlier run first')
    .option('--ports <default|auto>', 'use the default ports, or any free ports', 'default')
    .option('--set <key=value>', 'setting for every node of a new cluster (repeatable)', collect)
    .addHelpText('after', '\nExamples:\n  sluice dev\n  sluice dev --brokers 1 --memory')
    .action(async (options: DevOptions, command: Command) => {
      prepareProcess()
      await dev(options, command)
    })
}

async function dev(options: DevOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  shell.catchInterrupt()
  const { signal } = shell
  const interrupted = new Promise<void>((resolve) => {
    signal.addEventListener('abort', () => {
      resolve()
    })
  })
  const dir = options.memory === true ? await temporaryDir() : resolve(options.dir)
  await requireClusterOrEmpty(dir)
  if (options.fresh === true) await removeEarlier(dir)
  const nodes: Node[] = []
  const ports: HttpPort[] = []
  try {
    const known = await openState(dir)
    if (known !== undefined) warnIfClusterExists(command, ['brokers', 'set'])
    const state = known ?? (await create(dir, options))
    await Promise.all(
      state.nodes.map(async ({ dir: own }) => nodes.push(await startNode(own, signal, ports))),
    )
    await Promise.race([interrupted, Promise.all(nodes.map(async (node) => node.ready()))])
    if (!signal.aborted) await Promise.all(ports.map(async (port) => port.startHistory()))
    const bootstrap = state.nodes
      .flatMap(({ ports }) => (ports.grpc === undefined ? [] : `127.0.0.1:${ports.grpc}`))
      .join(',')
    if (!signal.aborted)
      shell.printResult(
        { bootstrap, clusterId: state.clusterId, dir, brokers: state.nodes.length },
        `sluice ready dev brokers=${state.nodes.length} bootstrap=${bootstrap} dir=${dir}`,
      )
    const http = ports.map(({ address }) => address).toSorted()[0]
    if (!signal.aborted && http !== undefined) shell.note(`Console: http://${http}/`)
    await interrupted
    const areComplete = await Promise.all(nodes.map(async (node) => node.shutdown()))
    if (areComplete.includes(false)) killProcess(exitStatus.failed)
  } catch (cause) {
    // CLOSED means that the command was interrupted during startup. The nodes that did start are closed below.
    if (!(cause instanceof StartFailure) || cause.code !== 'CLOSED') throw cause
  } finally {
    await Promise.all(ports.map(async (port) => port.close()))
    await Promise.all(nodes.map(async (node) => node.close()))
    if (options.memory === true) await rm(dir, { recursive: true, force: true })
  }
  process.exit(exitStatus.done)
}

/** Removes the cluster of an earlier run. Throws if that cluster is still running. */
async function removeEarlier(dir: string): Promise<void> {
  const earlier = await openState(dir)
  if (earlier === undefined) return
  const { firstUsedPort } = await import('../../../local-cluster/plan.ts')
  const used = await firstUsedPort(earlier.nodes)
  if (used !== undefined)
    throw new CommandError(
      'FAILED',
      `Port ${used} of the cluster in ${dir} is in use. Stop the cluster before you delete it.`,
    )
  await removeCluster(dir)
  await requireClusterOrEmpty(dir)
}

async function create(dir: string, options: DevOptions): Promise<LocalClusterState> {
  const { firstUsedPort, planNodes } = await import('../../../local-cluster/plan.ts')
  const { formatCluster } = await import('../../../local-cluster/format-cluster.ts')
  if (options.ports !== 'default' && options.ports !== 'auto')
    throw new CommandError('USAGE', `--ports takes default or auto, not '${options.ports}'.`)
  const nodes = await planNodes({
    nodeCount: parseInteger(options.brokers, { what: '--brokers', min: 1, max: 9 }),
    isSplit: false,
    ports: options.ports,
  })
  const used = await firstUsedPort(nodes)
  if (used !== undefined)
    throw new CommandError(
      'FAILED',
      `Port ${used} is in use. Stop the process that uses it, or choose free ports with --ports auto.`,
    )
  const state = await formatCluster({ dir, nodes, set: options.set ?? [] })
  await writeState(dir, state)
  return state
}

/** Starts one node and adds its HTTP port to `ports`. */
async function startNode(dir: string, signal: AbortSignal, ports: HttpPort[]): Promise<Node> {
  const { HttpPort } = await import('../../../server/http-port.ts')
  const { readConfig } = await import('../../../config/read-config.ts')
  const { configFileOf } = await import('../../../local-cluster/node-process.ts')
  const { startSystemNode } = await import('../../../server/system-node.ts')
  tuneV8()
  const { settings, sourced } = await readConfig({ file: configFileOf(dir) })
  const hasLogLevel = sourced.some(({ key, source }) => key === 'log.level' && source !== 'default')
  // Log only warnings to the terminal, unless the user has set a log level.
  const quiet = hasLogLevel ? settings : { ...settings, 'log.level': 'warn' as const }
  const http = await HttpPort.open(quiet)
  if (http !== undefined) ports.push(http)
  const started = await startSystemNode(quiet, {
    signal,
    onFailure: (cause) => {
      process.stderr.write(`sluice: a node failed: ${String(cause)}\n`)
      process.exit(exitStatus.failed)
    },
  })
  http?.serve(started)
  return started.node
}

async function temporaryDir(): Promise<string> {
  const ram = '/dev/shm'
  return mkdtemp(join(existsSync(ram) ? ram : tmpdir(), 'sluice-dev-'))
}
