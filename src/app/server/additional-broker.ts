/**
 * The main function of an additional broker process (`broker.processes`), which `BrokerSupervisor` forks. The process
 * receives its settings from the parent node over IPC, reports its status to it, and never outlives it.
 */
import { dirname } from 'node:path'
import { type ClusterId, nodeId } from '../../base/id.ts'
import { allowReadsIntoMessages } from '../../host/system/sockets/direct-reads.ts'
import { type Settings } from '../../config/settings.ts'
import { processMetrics } from '../../protocol/http/prometheus.ts'
import { formatNode } from '../../node/format-node.ts'
import { type Node } from '../../node/node.ts'
import { StartFailure, type StartFailureCode } from '../../node/start-failure.ts'
import { type Metric } from '../../ports/telemetry.ts'
import { markerName } from '../../log/storage/directory/marker.ts'
import { exitNow, killProcess } from './exit-now.ts'
import { heartbeatMs } from './hang-detector.ts'
import { isHeapSmall } from './heap-size.ts'
import { releaseStartMemory } from './prepare-process.ts'
import { storagePorts } from './storage-ports.ts'
import { nodeTelemetry, startSystemNode } from './system-node.ts'

/** An IPC message from the node to an additional broker. */
export type BrokerCommand =
  | {
      readonly type: 'start'
      readonly settings: Settings
      /**
       * The cluster ID with which to format missing directories. Absent on a restart, where a missing directory may
       * mean a failed disk.
       */
      readonly formatFor?: ClusterId
    }
  | { readonly type: 'metrics' }
  | { readonly type: 'stop' }

/** An IPC message from an additional broker to its node. */
export type BrokerReport =
  | { readonly type: 'ready' }
  | { readonly type: 'heartbeat' }
  | { readonly type: 'refused'; readonly code: StartFailureCode; readonly message: string }
  | { readonly type: 'serving'; readonly whyNot: string | undefined }
  | { readonly type: 'metrics'; readonly metrics: readonly Metric[] }

const statusPollMs = 250
const failedStatus = 70

/** Handles the node's commands until the process exits. */
export function runAdditionalBroker(): void {
  let node: Node | undefined
  let isStopping = false
  const stop = (): void => {
    if (isStopping) return
    isStopping = true
    Promise.resolve(node?.shutdown()).then((isComplete) => {
      if (isComplete === true) process.exit(0)
      if (isComplete === false) killProcess(failedStatus)
      exitNow(0)
    }, fail)
  }
  const reportMetrics = async (): Promise<void> => {
    report({ type: 'metrics', metrics: [...((await node?.metrics()) ?? []), ...processMetrics()] })
  }
  process.on('message', (command: BrokerCommand) => {
    if (command.type === 'stop') stop()
    else if (command.type === 'metrics') reportMetrics().catch(() => undefined) // a stopping broker has no metrics
    else start(command, (onStarted) => (node = onStarted)).catch(fail)
  })
  setInterval(() => {
    if (process.connected) report({ type: 'heartbeat' })
  }, heartbeatMs)
  process.on('SIGTERM', stop)
  process.on('SIGHUP', () => undefined) // ignored, like SIGINT
  process.on('SIGINT', () => undefined) // Ctrl-C also reaches the node, which decides when to stop
  process.on('disconnect', () => exitNow(failedStatus)) // the node was killed, and its next start needs the directories
  if (!process.connected) exitNow(failedStatus)
  process.on('uncaughtException', crash)
  allowReadsIntoMessages()
}

async function start(
  { settings, formatFor }: Extract<BrokerCommand, { type: 'start' }>,
  onStarted: (node: Node) => void,
): Promise<void> {
  const telemetry = await nodeTelemetry(settings)
  if (formatFor !== undefined) await formatMissing(settings, formatFor)
  const onFailure = (): never => exitNow(failedStatus) // the cause is already logged
  const { node } = await startSystemNode(settings, { telemetry, onFailure })
  onStarted(node)
  await node.ready()
  if (isHeapSmall()) releaseStartMemory()
  let reported: { readonly whyNot: string | undefined } | undefined
  const reportStatus = (): void => {
    const whyNot = node.whyNotServing()
    if (reported === undefined || reported.whyNot !== whyNot) report({ type: 'serving', whyNot })
    reported = { whyNot }
  }
  reportStatus()
  setInterval(reportStatus, statusPollMs)
  report({ type: 'ready' })
}

async function formatMissing(settings: Settings, clusterId: ClusterId): Promise<void> {
  const ports = storagePorts()
  // This broker's directories are inside the node's. An unformatted one of those may be an empty mount point.
  const mounted: string[] = []
  for (const path of settings['log.dirs'])
    if (await ports.files.exists(`${dirname(path)}/${markerName}`).catch(() => false))
      mounted.push(path)
  try {
    await formatNode({
      ports,
      settings: { ...settings, 'log.dirs': mounted },
      clusterId,
      nodeId: nodeId(settings['node.id']),
      initialControllers: [],
      ignoreFormatted: true,
    })
  } catch (cause) {
    // A failed disk affects only its own log directory, which startup handles.
    if (!(cause instanceof StartFailure) || cause.code !== 'STORAGE_FAILED') throw cause
  }
}

function report(message: BrokerReport, sent: () => void = () => undefined): void {
  process.send?.(message, sent)
}

function fail(cause: unknown): void {
  if (cause instanceof StartFailure) {
    report({ type: 'refused', code: cause.code, message: cause.message }, () => process.exit(1))
  } else crash(cause)
}

/** Exits before the next read of a socket, as `allowReadsIntoMessages` requires. */
function crash(cause: unknown): never {
  process.stderr.write(`${cause instanceof Error ? (cause.stack ?? '') : String(cause)}\n`)
  exitNow(failedStatus)
}
