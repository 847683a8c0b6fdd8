/**
 * The program of a further broker: a process that a node with `broker.processes` has started (`further-brokers.ts`). It gets its
 * settings from that node, tells it how it is, and does not outlive it.
 */
import { type ClusterId, nodeId } from '../../base/id.ts'
import { type Settings } from '../../core/config/settings.ts'
import { processMetrics } from '../../edge/http/prometheus.ts'
import { formatNode } from '../../engine/node/format-node.ts'
import { type Node } from '../../engine/node/node.ts'
import { StartFailure, type StartFailureCode } from '../../engine/node/start-failure.ts'
import { type Metric } from '../../engine/ports/telemetry.ts'
import { heartbeatMs } from './hang-detector.ts'
import { releaseStartMemory } from './prepare-process.ts'
import { storagePorts } from './storage-ports.ts'
import { nodeTelemetry, startSystemNode } from './system-node.ts'

/** A message of the node to one of its further brokers. */
export type Order =
  | {
      readonly type: 'start'
      readonly settings: Settings
      /** The cluster for which missing folders are formatted. Absent at a restart: a disk may have gone meanwhile. */
      readonly formatFor?: ClusterId
    }
  | { readonly type: 'metrics' }
  | { readonly type: 'stop' }

/** A message of a further broker to its node. */
export type Report =
  | { readonly type: 'ready' }
  | { readonly type: 'heartbeat' }
  | { readonly type: 'refused'; readonly code: StartFailureCode; readonly message: string }
  | { readonly type: 'serving'; readonly whyNot: string | undefined }
  | { readonly type: 'metrics'; readonly metrics: readonly Metric[] }

const lookMs = 250
const failedStatus = 70

/** Waits for the node's orders, and carries them out. */
export function runFurtherBroker(): void {
  let node: Node | undefined
  let isStopping = false
  const stop = (): void => {
    if (isStopping) return
    isStopping = true
    Promise.resolve(node?.shutdown()).then(() => process.exit(0), fail)
  }
  const tellMetrics = async (): Promise<void> => {
    report({ type: 'metrics', metrics: [...((await node?.metrics()) ?? []), ...processMetrics()] })
  }
  process.on('message', (order: Order) => {
    if (order.type === 'stop') stop()
    else if (order.type === 'metrics') tellMetrics().catch(() => undefined) // a broker that stops has none
    else start(order, (started) => (node = started)).catch(fail)
  })
  setInterval(() => {
    if (process.connected) report({ type: 'heartbeat' })
  }, heartbeatMs)
  process.on('SIGTERM', stop)
  process.on('SIGHUP', () => undefined) // as for SIGINT
  process.on('SIGINT', () => undefined) // a terminal sends Ctrl-C to the node too, which says when to stop
  process.on('disconnect', () => process.exit(failedStatus)) // the node was killed, and its next start needs the folders
  if (!process.connected) process.exit(failedStatus)
  process.on('uncaughtException', fail)
}

async function start(
  { settings, formatFor }: Extract<Order, { type: 'start' }>,
  started: (node: Node) => void,
): Promise<void> {
  const telemetry = await nodeTelemetry(settings)
  if (formatFor !== undefined) await formatMissing(settings, formatFor)
  const onFailure = (): never => process.exit(failedStatus) // the node has logged the cause
  const { node } = await startSystemNode(settings, { telemetry, onFailure })
  started(node)
  await node.ready()
  releaseStartMemory()
  let told: { readonly whyNot: string | undefined } | undefined
  const look = (): void => {
    const whyNot = node.whyNotServing()
    if (told === undefined || told.whyNot !== whyNot) report({ type: 'serving', whyNot })
    told = { whyNot }
  }
  look()
  setInterval(look, lookMs)
  report({ type: 'ready' })
}

async function formatMissing(settings: Settings, clusterId: ClusterId): Promise<void> {
  try {
    await formatNode({
      ports: storagePorts(),
      settings,
      clusterId,
      nodeId: nodeId(settings['node.id']),
      initialControllers: [],
      ignoreFormatted: true,
    })
  } catch (cause) {
    // A disk that fails costs only its own directory: the start deals with it.
    if (!(cause instanceof StartFailure) || cause.code !== 'STORAGE_FAILED') throw cause
  }
}

function report(message: Report, sent: () => void = () => undefined): void {
  process.send?.(message, sent)
}

function fail(cause: unknown): void {
  if (cause instanceof StartFailure) {
    report({ type: 'refused', code: cause.code, message: cause.message }, () => process.exit(1))
    return
  }
  process.stderr.write(`${cause instanceof Error ? (cause.stack ?? '') : String(cause)}\n`)
  process.exit(failedStatus)
}
