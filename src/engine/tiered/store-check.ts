/** Finds out whether a node's object store keeps conditional writes: at its start, and if the store does not answer then, before the first write. */
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type ObjectStore, ObjectStoreFault } from '../ports/object-store.ts'
import { type Ports } from '../ports/ports.ts'
import { Bucket } from './bucket.ts'

interface CheckingNode {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
}

/** A start waits so long for each answer. A broker has to come back while its store is away. */
const startTimeoutMs = 3000

export class StoreCheck {
  readonly store: ObjectStore
  readonly #node: CheckingNode
  #checking: Promise<void> | undefined

  private constructor(store: ObjectStore, node: CheckingNode) {
    this.store = store
    this.#node = node
  }

  /** Rejects with an `ObjectStoreFault` of the code `unfit`. Any other fault is logged, and the node starts. */
  static async atStart(store: ObjectStore, node: CheckingNode): Promise<StoreCheck> {
    const check = new StoreCheck(store, node)
    const { clock, telemetry } = node.ports
    const { signal } = new AbortController()
    try {
      await check.passed(new Bucket({ store, clock, signal, timeoutMs: startTimeoutMs }))
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code === 'unfit') throw cause
      telemetry.log('error', 'object-store-failed', { reason: cause.message })
    }
    return check
  }

  /** Resolves once the store has passed; rejects with `ObjectStoreFault`, and the next call tries again. */
  async passed(bucket: Bucket): Promise<void> {
    const { ports, clusterId, nodeId } = this.#node
    this.#checking ??= bucket
      .checkConditions(`${clusterId}/probe-${nodeId}/`, ports.entropy.uuid())
      .catch((cause: unknown) => {
        this.#checking = undefined
        throw cause
      })
    await this.#checking
  }
}
