/**
 * Verifies that a node's object store enforces conditional writes. The check runs at startup or, if the store is
 * unreachable then, before the first write.
 */
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type ObjectStore, ObjectStoreFault } from '../ports/object-store.ts'
import { type Ports } from '../ports/ports.ts'
import { Bucket } from './bucket.ts'

interface CheckingNode {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
}

/** The timeout of each request at startup. A broker must be able to start while its store is unavailable. */
const startTimeoutMs = 3000

export class StoreCheck {
  readonly store: ObjectStore
  readonly #node: CheckingNode
  #checking: Promise<void> | undefined

  private constructor(store: ObjectStore, node: CheckingNode) {
    this.store = store
    this.#node = node
  }

  /** Rejects with an `ObjectStoreFault` whose code is `unfit`. Any other fault is logged, and the node starts. */
  static async atStart(store: ObjectStore, node: CheckingNode): Promise<StoreCheck> {
    const check = new StoreCheck(store, node)
    const { clock, telemetry } = node.ports
    const { signal } = new AbortController()
    try {
      await check.ensurePassed(new Bucket({ store, clock, signal, timeoutMs: startTimeoutMs }))
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code === 'unfit') throw cause
      telemetry.log('error', 'object-store-failed', { reason: cause.message })
    }
    return check
  }

  /**
   * Resolves once the store has passed the check. Otherwise rejects with `ObjectStoreFault`, and the next call retries.
   */
  async ensurePassed(bucket: Bucket): Promise<void> {
    const { ports, clusterId, nodeId } = this.#node
    this.#checking ??= bucket
      .checkConditionalWrites(`${clusterId}/probe-${nodeId}/`, ports.entropy.uuid())
      .catch((cause: unknown) => {
        this.#checking = undefined
        throw cause
      })
    await this.#checking
  }
}
