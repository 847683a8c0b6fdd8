/** Creates the engine ports of a real node. This is the only place that selects their implementations. */
import { hasException } from '../../config/security-policy.ts'
import { settings, type Settings } from '../../config/settings.ts'
import { nativeCompressor } from '../../host/compression/codecs.ts'
import { limitedCompressor } from '../../host/compression/limited-compressor.ts'
import { itemLimitsOf } from '../../config/memory-plan.ts'
import { memoryLimits } from '../../host/system/memory/memory-limits.ts'
import { nodeAuthenticator } from '../../protocol/grpc/auth/node-authenticator.ts'
import { NodeHandshakes } from '../../protocol/grpc/auth/node-handshakes.ts'
import { SocketListeners } from '../../protocol/listener/listeners.ts'
import { GrpcTransport } from '../../protocol/grpc/client/transport.ts'
import { kafkaConnector } from '../../features/mirrors/host/source-connection.ts'
import { levelStores } from '../../host/leveldb/level-stores.ts'
import { openObjectStore, storeAddressOf } from '../../features/tiered-storage/host/open-store.ts'
import { threadTableEncoder } from '../../features/tables/host/thread-encoder.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { type ServerTls } from '../../host/tls/tls-acceptor.ts'
import { openNodeTls } from '../../host/tls/node-tls.ts'
import { JwtValidator } from '../../host/system/security/jwt-validator.ts'
import { systemCipher } from '../../host/system/security/system-cipher.ts'
import { systemPasswords } from '../../host/system/security/system-passwords.ts'
import { systemSecrets } from '../../host/system/security/system-secrets.ts'
import { systemClock, threadCpuMs } from '../../host/system/system-clock.ts'
import { systemEntropy } from '../../host/system/system-entropy.ts'
import { systemFileStore } from '../../host/system/files/system-file-store.ts'
import { auditTopic } from '../../node/client/audit-topic.ts'
import { partitionLeaders } from '../../node/client/partition-leader-client.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type ListenOptions } from '../../ports/transport.ts'
import { threadSchemaChecker } from '../../features/schemas/host/schema-thread.ts'
import { HostMetrics } from './host-metrics.ts'

/** An open listener and its TLS configuration. */
export interface OpenedListener {
  readonly listen: ListenOptions
  readonly tls: ServerTls | undefined
}

const plaintextOptOut = 'plaintext-credentials in security.exceptions on every broker'

/** The bundle is at the same depth in `dist` as this file is in `src`, so the relative path works for both. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const schemaProgram = new URL(`../server/schema-thread.${extension}`, import.meta.url)
const tableProgram = new URL(`../server/table-thread.${extension}`, import.meta.url)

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
    kafka: kafkaConnector(
      clock,
      hasException(nodeSettings, 'plaintext-credentials') ? undefined : plaintextOptOut,
    ),
    secrets: systemSecrets(nodeSettings),
    passwords: systemPasswords,
    cipher: systemCipher,
    openObjectStore: async (named) => openObjectStore(storeAddressOf(named)),
    schemaChecker: threadSchemaChecker(schemaProgram),
    tableEncoder: threadTableEncoder(tableProgram),
    ...(auditLog !== '' && { openAudit: auditTopic(auditLog, inner) }),
    tokens: new JwtValidator(nodeSettings, { clock, telemetry }),
  }
}
