/**
 * Runs one node in this process. SIGTERM, SIGINT or SIGHUP starts a controlled shutdown, and a second SIGTERM or SIGINT
 * exits immediately. A bug is logged with the node's state and ends the process.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { planMemory, sizedSettings } from '../../config/memory-plan.ts'
import { allowReadsIntoMessages } from '../../host/system/sockets/direct-reads.ts'
import { memoryLimits } from '../../host/system/memory/memory-limits.ts'
import { type Settings } from '../../config/settings.ts'
import { type Node, type NodeStatus } from '../../node/node.ts'
import { shutdownMsMax } from '../../node/shutdown-deadline.ts'
import { StartFailure } from '../../node/start-failure.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { readConfig, type LoadedConfig } from '../config/read-config.ts'
import { BrokerSupervisor } from './broker-supervisor.ts'
import { exitNow, killProcess } from './exit-now.ts'
import { isHeapSmall } from './heap-size.ts'
import { HttpPort } from './http-port.ts'
import { releaseStartMemory } from './prepare-process.ts'
import { nodeTelemetry, startSystemNode } from './system-node.ts'
import { usesFastPath } from '../../protocol/grpc/fast-path/grpc-version.ts'
import { hasDirectIo } from '../../host/system/files/direct-io.ts'
import { allowsCachedReads } from '../../host/system/files/page-cache.ts'
import { markerName } from '../../log/storage/directory/marker.ts'
import { isTestedNode, testedNodeMajor } from '../../host/system/node-version.ts'

/** The exit status after a bug or the loss of the node's storage. */
const failedStatus = 70
/** How long a hung disk may delay the report of the fast paths. */
const probeMs = 1000
/** How long an additional broker may take to exit after its deadline. */
const exitMs = 2000

/**
 * Runs a node with the flags of `sluice start`. If it cannot start, prints one sentence on stderr and exits with status
 * 2 for an invalid configuration, or 1 otherwise.
 */
export async function serveFromArguments(argv: readonly string[]): Promise<void> {
  try {
    const { values } = parseArgs({
      args: [...argv],
      options: {
        config: { type: 'string', short: 'c', multiple: true },
        set: { type: 'string', multiple: true },
      },
    })
    await serve(await readConfig({ file: values.config, set: values.set ?? [] }))
  } catch (cause) {
    const message = cause instanceof Error ? cause.message : String(cause)
    // Anything other than a `StartFailure` is a bug, so print its stack.
    if (cause instanceof Error && !(cause instanceof StartFailure))
      process.stderr.write(`${cause.stack ?? ''}\n`)
    process.stderr.write(`sluice: ${message}\n`)
    process.exit(cause instanceof StartFailure && cause.code === 'INVALID_CONFIG' ? 2 : 1)
  }
}

/**
 * Starts the node and returns when it is ready. The process exits when the node stops. Throws `StartFailure`, also if
 * the node is not ready within `readyMsMax`. By default it waits for the quorum indefinitely.
 */
export async function serve(
  { settings: given, sourced, remarks: notes }: LoadedConfig,
  readyMsMax = Infinity,
): Promise<void> {
  const limits = memoryLimits()
  const isExplicit = (key: string): boolean =>
    sourced.some((one) => one.key === key && one.source !== 'default')
  const { settings, processBytes, brokerHeapMib } = planMemory(given, isExplicit, limits)
  const telemetry = await nodeTelemetry(settings)
  const buffers = Object.fromEntries(sizedSettings.map((key) => [key, settings[key]]))
  telemetry.log('info', 'memory-sized', { ...limits, processBytes, ...buffers })
  await logFastPaths(settings, telemetry)
  for (const note of notes) telemetry.log('warn', 'configuration-warning', { remark: note })
  const supervisor = new BrokerSupervisor(settings, telemetry, brokerHeapMib)
  const running: RunningNode = {
    telemetry,
    supervisor,
    shutdownMs: shutdownMsMax(settings),
    isStopping: false,
  }
  installProcessHandlers(running)
  // Open the HTTP port first, because recovering large disks takes longer than orchestrators wait for a liveness probe.
  running.http = await HttpPort.open(settings, supervisor)
  try {
    const started = await startSystemNode(settings, {
      telemetry,
      isOtherwiseReady: () => !running.isStopping && supervisor.whyNotServing() === undefined,
      onFailure: (cause) => {
        if (cause instanceof StartFailure && cause.code === 'INVALID_CONFIG') {
          process.stderr.write(`sluice: ${cause.message}\n`)
          process.exit(2)
        }
        exitWithError(running, 'node-failed', cause)
      },
    })
    const { node } = started
    running.node = node
    running.http?.serve(started)
    await readyWithin(node, readyMsMax)
    await running.http?.startHistory()
    await supervisor.start(started)
    // Collect garbage before the address is printed, so that no client is delayed by the pause.
    if (isHeapSmall()) releaseStartMemory()
    process.stdout.write(`${readyLine(settings, node, running.http)}\n`)
    running.http?.printConsoleLink()
  } catch (cause) {
    await running.http?.close()
    await supervisor.stop()
    await running.node?.close()
    throw cause
  }
}

async function readyWithin(node: Node, limitMs: number): Promise<void> {
  if (limitMs === Infinity) return node.ready()
  const { promise: timeout, reject } = Promise.withResolvers<never>()
  const timer = setTimeout(() => {
    const message = `The node was not ready within ${limitMs} ms. ${node.whyNotReady()}`
    reject(new StartFailure('TIMED_OUT', message))
  }, limitMs)
  const ready = node.ready()
  ready.catch(() => undefined) // closing the node after a timeout also rejects `ready`
  try {
    await Promise.race([ready, timeout])
  } finally {
    clearTimeout(timer)
  }
}

interface RunningNode {
  readonly telemetry: Telemetry
  readonly supervisor: BrokerSupervisor
  readonly shutdownMs: number
  node?: Node
  http?: HttpPort | undefined
  isStopping: boolean
}

/** The READY line, which the parent process waits for. */
function readyLine(settings: Settings, node: Node, http: HttpPort | undefined): string {
  const controllers = settings['controller.listener.names']
  const print = (endpoint: Endpoint): string => {
    const host = endpoint.host.includes(':') ? `[${endpoint.host}]` : endpoint.host
    return `${controllers.includes(endpoint.listener) ? 'quorum' : 'grpc'}=${host}:${endpoint.port}`
  }
  const words = [
    `sluice ready node=${settings['node.id']}`,
    `roles=${settings['process.roles'].join(',')}`,
    ...node.endpoints().map(print),
    ...(http === undefined ? [] : [`http=${http.address}`]),
  ]
  return words.join(' ')
}

function installProcessHandlers(running: RunningNode): void {
  const onSignal = (signal: NodeJS.Signals): void => {
    running.telemetry.log('info', 'signal-received', { signal })
    // A closing terminal can send SIGHUP twice.
    if (running.isStopping && signal === 'SIGHUP') return
    if (running.isStopping) exitNow(130)
    running.isStopping = true
    stop(running).then(
      (isComplete) => {
        if (isComplete === true) process.exit(0)
        if (isComplete === false) killProcess(failedStatus)
        exitNow(0)
      },
      (cause: unknown) => {
        exitWithError(running, 'shutdown-failed', cause)
      },
    )
  }
  process.on('SIGTERM', onSignal)
  process.on('SIGINT', onSignal)
  process.on('SIGHUP', onSignal)
  process.on('uncaughtException', (cause) => {
    exitWithError(running, 'uncaught-exception', cause)
  })
  allowReadsIntoMessages()
}

/** Resolves with whether the shutdown was complete, or with undefined if the node was still starting. */
async function stop(running: RunningNode): Promise<boolean | undefined> {
  const { http, supervisor, telemetry, shutdownMs } = running
  const stopOthers = async (): Promise<boolean> => {
    await http?.close()
    await supervisor.stop()
    return true
  }
  // Each additional broker has the same deadline, but the kernel may keep its process while a disk hangs.
  const areStopped = await Promise.race([stopOthers(), pause(shutdownMs + exitMs, false)])
  if (!areStopped)
    telemetry.log('error', 'shutdown-incomplete', { unfinished: ['other processes'], hung: [] })
  const isComplete = await running.node?.shutdown()
  return areStopped && isComplete
}

function exitWithError(running: RunningNode, event: string, cause: unknown): void {
  running.telemetry.log('error', event, { cause, status: statusOf(running.node) })
  exitNow(failedStatus)
}

/** After a bug, even `status` may throw. */
function statusOf(node: Node | undefined): NodeStatus | string {
  try {
    return node?.status() ?? 'not started'
  } catch (cause) {
    return String(cause)
  }
}

/** Logs at startup which of the optional fast paths a node uses. Each has a slower fallback. */
async function logFastPaths(settings: Settings, telemetry: Telemetry): Promise<void> {
  const probes = settings['log.dirs'].map(async (directory) =>
    Promise.race([
      allowsCachedReads(`${directory}/${markerName}`),
      pause(probeMs, false, { ref: false }),
    ]),
  )
  const installed = process.versions.node
  telemetry.log('info', 'fast-paths-selected', {
    nodejs: installed,
    sockets: isTestedNode,
    grpc: usesFastPath,
    v8Flags: isTestedNode,
    cachedReads: (await Promise.all(probes)).includes(true),
    directIo: hasDirectIo && settings['log.direct.io.enable'],
  })
  if (!isTestedNode)
    telemetry.log('warn', 'nodejs-version-untested', { installed, tested: testedNodeMajor })
}
