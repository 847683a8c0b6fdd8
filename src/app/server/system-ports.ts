/** Makes the engine's ports on this host. This is the one place where they are chosen. */
import { settings, type Settings } from '../../core/config/settings.ts'
import { nativeCompressor } from '../../edge/compression/codecs.ts'
import { limitedCompressor } from '../../edge/compression/limited-compressor.ts'
import { itemLimitsOf } from '../../core/config/memory-plan.ts'
import { memoryLimits } from '../../edge/system/memory-limits.ts'
import { nodeCallerLogin } from '../../edge/grpc/login/node-caller.ts'
import { SocketListeners } from '../../edge/listener/listeners.ts'
import { GrpcTransport } from '../../edge/grpc/transport.ts'
import { kafkaLines } from '../../edge/kafka/lines.ts'
import { levelStores } from '../../edge/leveldb/level-stores.ts'
import { openObjectStore, storeAddressOf } from '../../edge/object-store/open-store.ts'
import { useNativeCrc32c } from '../../edge/system/native-crc32c.ts'
import { type EntranceTls } from '../../edge/tls/entrance.ts'
import { openNodeTls } from '../../edge/tls/node-tls.ts'
import { AccessTokens } from '../../edge/system/access-tokens.ts'
import { systemPasswords } from '../../edge/system/system-passwords.ts'
import { systemSecrets } from '../../edge/system/system-secrets.ts'
import { systemClock } from '../../edge/system/system-clock.ts'
import { systemEntropy } from '../../edge/system/system-entropy.ts'
import { systemFileStore } from '../../edge/system/system-file-store.ts'
import { auditTopic } from '../../engine/client/audit-topic.ts'
import { partitionLeaders } from '../../engine/client/door-client.ts'
import { type Ports } from '../../engine/ports/ports.ts'
import { type Telemetry } from '../../engine/ports/telemetry.ts'
import { type ListenOptions } from '../../engine/ports/transport.ts'
import { threadJudge } from '../../edge/system/schema-thread.ts'

/** A listener that a node has opened, with its encryption. */
export interface OpenedListener {
  readonly listen: ListenOptions
  readonly tls: EntranceTls | undefined
}

/** The build puts it as deep below `dist` as this file lies. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const schemaProgram = new URL(`../server/schema-thread.${extension}`, import.meta.url)

/** Throws `CertificateProblem` when an encrypted listener cannot work. `opened` is told of each listener. */
export function systemPorts(
  own: Settings,
  telemetry: Telemetry,
  opened: (listener: OpenedListener) => void,
  isServing: () => boolean,
): Ports {
  useNativeCrc32c()
  const heldBytesMax = own['socket.memory.max.bytes']
  // A topic may at any time allow larger messages than this node's own setting, so the bound of the setting's
  // table counts.
  const messageBytesMax = settings['message.max.bytes'].max
  const clock = systemClock()
  const tls = openNodeTls(own, { clock, telemetry })
  const transport = new GrpcTransport({
    clock,
    telemetry,
    callerTls: tls.caller,
    callerLogin: nodeCallerLogin(own),
  })
  const compressor = limitedCompressor(nativeCompressor())
  const entropy = systemEntropy()
  const inner = { clock, telemetry, entropy, transport, compressor }
  const openLeaders = partitionLeaders(inner)
  const auditLog = own['audit.log.topic']
  const plainDoor = { openLeaders, compressor }
  const listeners = new SocketListeners({
    clock,
    telemetry,
    messageBytesMax,
    heldBytesMax,
    itemLimits: itemLimitsOf(memoryLimits().heapBytes),
    plainDoor,
    entranceTls: tls.entrance,
    isServing,
  })
  return {
    clock,
    telemetry,
    entropy,
    files: systemFileStore(),
    stores: levelStores(),
    transport,
    listeners: {
      listen: async (listen) => {
        const listener = await listeners.listen(listen)
        opened({ listen, tls: tls.entrance(listen.endpoint.listener) })
        return listener
      },
    },
    compressor,
    kafka: kafkaLines(clock),
    secrets: systemSecrets(own),
    passwords: systemPasswords,
    openObjectStore: async (named) => openObjectStore(storeAddressOf(named)),
    schemaJudge: threadJudge(schemaProgram),
    ...(auditLog !== '' && { openAudit: auditTopic(auditLog, inner) }),
    tokens: new AccessTokens(own, { clock, telemetry }),
  }
}
