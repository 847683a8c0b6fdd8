/** The broker components that Iceberg tables depend on. */
import { type ClusterId, type NodeId } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type NodeConfigContext } from '../../../config/effective-config.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { ObjectStoreFault, StorageFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { type Notifier } from '../../../runtime/notifier.ts'
import { type SteadyTime } from '../../../runtime/steady-time.ts'
import { type LeaderCalls } from '../../../log/state-machine/leader-calls.ts'
import { type StoreMarks } from '../../tiered-storage/index.ts'

/** What every broker needs to read tables. */
export interface WarehouseDeps {
  readonly ports: Pick<
    Ports,
    'clock' | 'entropy' | 'telemetry' | 'openObjectStore' | 'tableEncoder'
  >
  readonly identity: { readonly clusterId: ClusterId; readonly nodeId: NodeId }
  readonly nodeConfig: NodeConfigContext
  readonly metadata: { readonly current: () => MetadataImage; readonly published: Notifier }
  readonly background: Lifecycle
  readonly marks: StoreMarks
}

/** What a broker also needs to write them. */
export interface TableDeps extends WarehouseDeps {
  readonly time: SteadyTime
  readonly leaderCalls: LeaderCalls
  /** False while a restarted broker replays older images. */
  readonly hasUpToDateImage: () => boolean
  /** Whether the image has the latest configs. */
  readonly confirmConfigs: () => Promise<boolean>
  readonly callRegistry: <A extends 'list-schemas' | 'get-schema'>(
    api: A,
    request: Apis[A]['request'],
    limits: { readonly deadlineAtMs: number; readonly signal: AbortSignal },
  ) => Promise<Outcome<Apis[A]['response']>>
}

/** A table cannot continue now, for a reason other than a failed request to its store. */
export class TableFault extends Error {
  override readonly name = 'TableFault'
  /** Only an operator can end it. */
  readonly isPermanent: boolean

  constructor(message: string, { isPermanent = false } = {}) {
    super(message)
    this.isPermanent = isPermanent
  }
}

/** Whether a caller should not wait for a retry. The writer still retries, so that it notices a repair. */
export function isPermanent(cause: unknown): boolean {
  if (cause instanceof ObjectStoreFault) return cause.code !== 'failed'
  return cause instanceof TableFault && cause.isPermanent
}

/** Returns the message of a fault that a table retries. Rethrows anything else, which is a bug. */
export function reasonOf(cause: unknown): string {
  if (
    cause instanceof TableFault ||
    cause instanceof ObjectStoreFault ||
    cause instanceof StorageFault
  )
    return cause.message
  throw cause
}
