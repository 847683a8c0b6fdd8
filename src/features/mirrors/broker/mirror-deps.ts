/** The broker components that mirroring depends on. */
import { type ClusterId, type NodeId } from '../../../base/id.ts'
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type OffsetShard } from '../core/api/mirrors.ts'
import { type NodeConfigContext } from '../../../config/effective-config.ts'
import { type Announcer } from '../../../log/partitions/announcer.ts'
import { type Appender, type BrokerLiveness } from '../../../log/partitions/appender.ts'
import { type Partitions } from '../../../log/partitions/partitions.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type MetadataPublisher } from '../../../cluster/raft/metadata-publisher.ts'
import { type Notifier } from '../../../runtime/notifier.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { type SteadyTime } from '../../../runtime/steady-time.ts'

export interface MirrorDeps {
  readonly ports: Ports
  readonly time: SteadyTime
  readonly identity: { readonly nodeId: NodeId; readonly clusterId: ClusterId }
  readonly nodeConfig: NodeConfigContext
  readonly metadata: Pick<MetadataPublisher, 'current' | 'published'>
  /** Notified when the local partitions have applied their roles from a metadata image. */
  readonly applied: Notifier
  readonly background: Lifecycle
  readonly registrationState: BrokerLiveness
  readonly partitions: Partitions
  readonly appender: Appender
  readonly announcer: Announcer
  /**
   * Reads the offsets that this broker's group coordinator holds on a mirror's topics, and fences the mirror's earlier
   * commits.
   */
  readonly fenceOffsets: (sourceId: string, deadlineAtMs: number) => Promise<readonly OffsetShard[]>
  readonly callController: <A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    deadlineAtMs: number,
  ) => Promise<Outcome<Apis[A]['response']>>
  /** Sends a request to a broker, which may be this one. Resolves to undefined if there is no response. */
  readonly callBroker: <A extends ApiName>(
    to: NodeId,
    call: { readonly api: A; readonly request: Apis[A]['request'] },
    timeoutMs: number,
  ) => Promise<Outcome<Apis[A]['response']> | undefined>
}
