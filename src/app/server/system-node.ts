/** Starts a `Node` on the real host, with the system implementations of the ports. Logs go to stderr. */
import { destination, type DestinationStream } from 'pino'
import { nodeId } from '../../base/id.ts'
import { explainOpenListeners } from '../../config/security-policy.ts'
import { type Settings } from '../../config/settings.ts'
import { CertificateError } from '../../host/tls/keystore.ts'
import { systemTelemetry } from '../../host/system/system-telemetry.ts'
import { planListeners } from '../../node/listeners/listener-plan.ts'
import { Node } from '../../node/node.ts'
import { StartFailure } from '../../node/start-failure.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type OpenedListener, systemPorts } from './system-ports.ts'
import { nodeFeatures } from '../../features/node.ts'
import { readFile, writeFile } from 'node:fs/promises'
import { pathsOf } from '../../node/directories.ts'
import { readMarker } from '../../log/storage/directory/marker.ts'

/** The node's logger: JSON lines, or human-readable lines on a terminal. */
export async function nodeTelemetry(settings: Settings): Promise<Telemetry> {
  return systemTelemetry({
    level: settings['log.level'],
    base: { node: settings['node.id'] },
    destination: process.stderr.isTTY ? await prettyOutput() : plainOutput(),
  })
}

/** Writes to stderr. If that fails, for example on a full disk, the node keeps running without a log. */
function plainOutput(): DestinationStream {
  const output = destination({ fd: 2, sync: true })
  output.on('error', () => undefined)
  return output
}

async function prettyOutput(): Promise<DestinationStream> {
  const { default: pretty } = await import('pino-pretty')
  return pretty({ destination: 2, sync: true, ignore: 'pid,hostname', translateTime: 'HH:MM:ss.l' })
}

function portsOf(
  settings: Settings,
  telemetry: Telemetry,
  listeners: OpenedListener[],
  isServing: () => boolean,
): Ports {
  try {
    return systemPorts(settings, telemetry, (listener) => listeners.push(listener), isServing)
  } catch (cause) {
    if (!(cause instanceof CertificateError)) throw cause
    throw new StartFailure('INVALID_CONFIG', cause.message, { cause })
  }
}

/** A started node, with everything that its HTTP port needs. */
export interface SystemNode {
  readonly node: Node
  readonly settings: Settings
  readonly ports: Ports
  readonly listeners: readonly OpenedListener[]
}

/** Throws `StartFailure`. */
export async function startSystemNode(
  settings: Settings,
  options: {
    readonly telemetry?: Telemetry
    /** Cancels a startup that is waiting for free space on a full disk. */
    readonly signal?: AbortSignal
    /** An extra condition for the gRPC health check, besides the node's own readiness. */
    readonly isOtherwiseReady?: () => boolean
    readonly onFailure: (cause: unknown) => void
  },
): Promise<SystemNode> {
  const { signal, onFailure } = options
  planListeners(settings) // An invalid listener is reported before an open one.
  const exposure = explainOpenListeners(settings)
  if (exposure !== undefined) throw new StartFailure('INVALID_CONFIG', exposure)
  const telemetry = options.telemetry ?? (await nodeTelemetry(settings))
  const listeners: OpenedListener[] = []
  let isServing = (): boolean => false
  const ports = portsOf(settings, telemetry, listeners, () => isServing())
  const node = await Node.start({
    ports,
    features: nodeFeatures,
    settings,
    nodeId: nodeId(settings['node.id']),
    ...(signal && { signal }),
    onFailure,
  })
  isServing = () => node.whyNotServing() === undefined && options.isOtherwiseReady?.() !== false
  await writeMetaProperties(ports, settings)
  const clock = listeners[0]?.listen.clock ?? ports.clock
  return { node, settings, ports: { ...ports, clock }, listeners }
}

/**
 * Writes Kafka's `meta.properties` into a controller's metadata directory, where `kafka-metadata-quorum add-controller`
 * looks for the directory ID. Sluice never reads the file. It is derived from `sluice.properties` at every start, so it
 * needs no sync, and a failure to write it does not stop the node.
 *
 * Call only while the node holds the lock of its metadata directory.
 */
async function writeMetaProperties(
  { files, telemetry }: Pick<Ports, 'files' | 'telemetry'>,
  settings: Settings,
): Promise<void> {
  if (!settings['process.roles'].includes('controller')) return
  const directory = pathsOf(settings).metadata
  const path = `${directory}/meta.properties`
  try {
    const { clusterId, nodeId, directoryId } = await readMarker(files, directory)
    const text = `# For Kafka's tools. Sluice does not read this file.
version=1
cluster.id=${clusterId}
node.id=${nodeId}
directory.id=${directoryId}
`
    if ((await readFile(path, 'utf8').catch(() => '')) !== text)
      await writeFile(path, text, { mode: 0o600 })
  } catch (cause) {
    telemetry.log('warn', 'meta-properties-not-written', { path, why: String(cause) })
  }
}
