/** Creates the ports of a real node. Only this file and `features/host.ts` select their implementations. */
import { settings, type Settings } from '../../config/settings.ts'
import { nativeCompressor } from '../../host/compression/codecs.ts'
import { limitedCompressor } from '../../host/compression/limited-compressor.ts'
import { itemLimitsOf } from '../../config/memory-plan.ts'
import { memoryLimits } from '../../host/system/memory/memory-limits.ts'
import { nodeAuthenticator } from '../../protocol/grpc/auth/client-authenticator.ts'
import { NodeHandshakes } from '../../protocol/grpc/auth/node-handshakes.ts'
import { SocketListeners } from '../../protocol/listener/listeners.ts'
import { GrpcTransport } from '../../protocol/grpc/client/transport.ts'
import { levelStores } from '../../host/leveldb/level-stores.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { type ServerTls } from '../../host/tls/tls-acceptor.ts'
import { openNodeTls } from '../../host/tls/node-tls.ts'
import { JwtValidator } from '../../host/system/security/jwt-validator.ts'
import { systemCipher } from '../../host/system/security/system-cipher.ts'
import { systemPasswords } from '../../host/system/security/system-passwords.ts'
import { systemClock, threadCpuMs } from '../../host/system/system-clock.ts'
import { systemEntropy } from '../../host/system/system-entropy.ts'
import { systemFileStore } from '../../host/system/files/system-file-store.ts'
import { auditTopic } from '../../node/client/audit-topic.ts'
import { partitionLeaders } from '../../node/client/partition-leader-client.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Telemetry, type Metric, metric } from '../../ports/telemetry.ts'
import { type ListenOptions } from '../../ports/transport.ts'
import { hostPorts } from '../../features/host.ts'
import { packageVersion } from '../../host/system/package-version.ts'
import { pathsOf } from '../../node/directories.ts'
import { Histogram } from '../../runtime/metrics.ts'

const syncBoundsMs = [0.25, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000]

/** An open listener and its TLS configuration. */
export interface OpenedListener {
  readonly listen: ListenOptions
  readonly tls: ServerTls | undefined
}

/**
 * Throws `CertificateError` if a TLS listener is misconfigured. `onListening` is called for each listener that opens.
 */
export function systemPorts(
  nodeSettings: Settings,
  telemetry: Telemetry,
  onListening: (listener: OpenedListener) => void,
  isServing: () => boolean,
): Ports {
  useNativeCrc32c()
  const heldBytesMax = nodeSettings['socket.memory.max.bytes']
  // A topic may allow larger messages than this node's own setting at any time, so use the setting's upper limit.
  const messageBytesMax = settings['message.max.bytes'].max
  const host = new HostMetrics(nodeSettings)
  const clock = systemClock(host.eventLoopDelay)
  const tls = openNodeTls(nodeSettings, { clock, telemetry })
  const outgoing = { clock, telemetry, authenticatorFor: nodeAuthenticator(nodeSettings) }
  const transport = new GrpcTransport({ ...outgoing, tlsFor: tls.client })
  const handshakes = new NodeHandshakes({ ...outgoing, tls, nodeId: nodeSettings['node.id'] })
  const compressor = limitedCompressor(nativeCompressor())
  const entropy = systemEntropy()
  const inner = { clock, telemetry, entropy, transport, compressor }
  const openLeaders = partitionLeaders(inner)
  const auditLog = nodeSettings['audit.log.topic']
  const plainServer = { openLeaders, compressor }
  const listeners = new SocketListeners({
    clock,
    telemetry,
    messageBytesMax,
    heldBytesMax,
    itemLimits: itemLimitsOf(memoryLimits().heapBytes),
    pubSub: plainServer,
    serverTls: tls.server,
    isServing,
  })
  return {
    clock,
    telemetry,
    entropy,
    cpuMs: threadCpuMs,
    metrics: () => [...host.metrics(), tls.expiryMetric(), handshakes.metric()],
    files: systemFileStore({
      usesDirectIo: nodeSettings['log.direct.io.enable'],
      syncLatencyOf: host.syncLatencyOf,
    }),
    stores: levelStores(),
    transport,
    handshakes,
    listeners: {
      firstExpiry: () => listeners.firstExpiry(),
      listen: async (listen) => {
        const listener = await listeners.listen(listen)
        onListening({ listen, tls: tls.server(listen.endpoint.listener) })
        return listener
      },
    },
    compressor,
    passwords: systemPasswords,
    cipher: systemCipher,
    ...hostPorts.reduce((all, portsOf) => ({ ...all, ...portsOf(nodeSettings, clock) }), {}),
    ...(auditLog !== '' && { openAudit: auditTopic(auditLog, inner) }),
    tokens: new JwtValidator(nodeSettings, { clock, telemetry }),
  }
}

/** The metrics that a real node's ports record: sync latency by directory, and event-loop delay. */
class HostMetrics {
  readonly eventLoopDelay = new Histogram()
  /** By directory, longest path first, because the metadata directory may be inside a log directory. */
  readonly #syncLatency: readonly (readonly [string, Histogram])[]
  /** Read at startup, because an upgrade replaces package.json before the node restarts. */
  readonly #version = packageVersion()

  constructor(settings: Settings) {
    const { data, metadata } = pathsOf(settings)
    this.#syncLatency = [...data, metadata]
      .toSorted((left, right) => right.length - left.length)
      .map((directory) => [directory, new Histogram(syncBoundsMs)])
  }

  /** Returns undefined for a file outside the node's directories. */
  readonly syncLatencyOf = (file: string): Histogram | undefined =>
    this.#syncLatency.find(([directory]) => file.startsWith(`${directory}/`))?.[1]

  metrics(): readonly Metric[] {
    const labels = { version: this.#version, nodejs_version: process.versions.node }
    return [
      metric('sluice_build_info', [{ labels, value: 1 }]),
      metric('sluice_event_loop_delay_seconds', this.eventLoopDelay.samples('seconds')),
      metric(
        'sluice_disk_sync_duration_seconds',
        this.#syncLatency.flatMap(([directory, histogram]) =>
          histogram.samples('seconds', { directory }),
        ),
      ),
    ]
  }
}
