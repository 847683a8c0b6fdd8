/** The reorder buffers of one task. `Task` connects them to its operators and stores, and its clock releases their entries. */
import { present } from '../../../../../base/assert.ts'
import { type GraphNode } from '../graph.ts'
import { type OperatorContext, type RecordHandler } from '../operator.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type PastRows } from '../stores/undo-log.ts'
import { type TaskClock } from '../time/task-clock.ts'
import { Lane, type LaneHost } from './lane.ts'
import { type BufferPlan } from './reorder-plan.ts'
import { type ReorderStore } from './reorder-store.ts'

type Handler = RecordHandler<unknown, unknown>

interface BufferHost extends Pick<
  OperatorContext<never, never>,
  'open' | 'missesOf' | 'isTooFarAhead'
> {
  readonly clockOf: (node: GraphNode) => TaskClock
  readonly hasCapacity: () => boolean
}

export class TaskBuffers {
  readonly #host: BufferHost
  readonly #buffers: readonly ReorderBuffer[]
  readonly #lanes: readonly Lane[]

  constructor(plans: readonly BufferPlan[], host: BufferHost) {
    this.#host = host
    this.#buffers = plans.map((plan) => {
      const node = present(plan.nodes[0], 'the node of a reorder buffer')
      const clock = host.clockOf(node)
      const buffer = new ReorderBuffer(plan, host.open(plan.store), {
        clock,
        hasCapacity: host.hasCapacity,
        onUnstorable: () => {
          host.missesOf?.(node.name).explain('unstorable-record')
        },
      })
      clock.addBuffer(buffer)
      return buffer
    })
    this.#lanes = this.#buffers.flatMap(({ lanes }) => lanes)
    for (const lane of this.#lanes)
      for (const store of lane.plan.reader?.stores() ?? []) this.#delayStore(lane, store)
  }

  /** The number of waiting records. */
  get recordCount(): number {
    return this.#lanes.reduce((sum, { queue }) => sum + queue.recordCount, 0)
  }

  /** Returns the stamp of the oldest entry if the entries take more than `bytesMax`, and otherwise Infinity. */
  fullSinceMs(bytesMax: number): number {
    const bytes = this.#lanes.reduce((sum, { queue }) => sum + queue.bytes, 0)
    return bytes > bytesMax ? Math.min(...this.#lanes.map(({ headMs }) => headMs)) : Infinity
  }

  /** Returns the names of the stores in which records wait. */
  holdingStores(): readonly string[] {
    return this.#buffers
      .filter(({ lanes }) => lanes.some(({ queue }) => queue.recordCount > 0))
      .map(({ plan }) => plan.store.name)
  }

  /** Call it when a commit has completed. */
  purge(): void {
    for (const { queue } of this.#lanes) queue.purge()
  }

  /** Returns the handler with which `parent` forwards to `child`. */
  connect(parent: GraphNode, child: GraphNode, handler: Handler): Handler {
    return (
      this.#lanes.find(({ plan }) => plan.from === parent && plan.to === child)?.connect(handler) ??
      handler
    )
  }

  /** Returns the handler with which a node forwards to all of its children. */
  sorting(node: GraphNode, forward: Handler): Handler {
    const lane = this.#lanes.find(({ plan }) => plan.from === node && plan.sorting !== undefined)
    return (
      lane?.connect(forward, ({ timestampMs }) =>
        this.#host.isTooFarAhead(timestampMs) ? -1 : timestampMs,
      ) ?? forward
    )
  }

  pastOf(reader: GraphNode, { name }: StoreSpec): PastRows | undefined {
    return this.#lanes.find(({ plan }) => plan.reader === reader)?.stores.get(name)?.past
  }

  isDelayed({ name }: StoreSpec): boolean {
    return this.#lanes.some(({ stores }) => stores.has(name))
  }

  #delayStore(lane: Lane, spec: StoreSpec): void {
    const { undoLog } = this.#host.open(spec)
    if (undoLog === undefined || lane.stores.has(spec.name)) return
    const [source = { undoLog }] = lane.plan.earlier.flatMap(
      (earlier) => this.#lanes.find(({ plan }) => plan === earlier)?.stores.get(spec.name) ?? [],
    )
    undoLog.readers.push(lane.delayStore(spec.name, source, this.#host.clockOf(lane.plan.from)))
  }
}

/** Orders the lanes of one operator, as `InputOrder` orders the inputs of a task: by stamp, and the earlier lane wins a tie. */
class ReorderBuffer {
  readonly plan: BufferPlan
  readonly lanes: readonly Lane[]

  constructor(
    plan: BufferPlan,
    store: ReorderStore,
    task: Omit<LaneHost, 'isTurnOf' | 'releaseAll'>,
  ) {
    this.plan = plan
    const host: LaneHost = {
      ...task,
      isTurnOf: this.#isTurnOf.bind(this),
      releaseAll: () => {
        for (let lane = this.#oldest(); lane !== undefined; lane = this.#oldest()) lane.release()
      },
    }
    this.lanes = plan.lanes.map((lane, at) => new Lane(lane, store.queueOf(at), host))
  }

  /** Raises the targets of the lanes' clocks, and returns the lane whose entry is due. */
  next(): Lane | undefined {
    for (const lane of this.lanes) {
      let targetMs = lane.watermarkMs
      for (const other of this.lanes)
        if (other !== lane) targetMs = Math.min(targetMs, this.#passableMs(other, lane) + 1)
      if (targetMs > lane.input.targetMs) lane.input.targetMs = targetMs
    }
    const oldest = this.#oldest()
    return oldest?.isDue(oldest.headMs) === true ? oldest : undefined
  }

  #oldest(): Lane | undefined {
    let oldest: Lane | undefined
    for (const lane of this.lanes) if (lane.headMs < (oldest?.headMs ?? Infinity)) oldest = lane
    return oldest
  }

  #isTurnOf(lane: Lane, orderMs: number): boolean {
    let neededMs = orderMs
    for (const other of this.lanes) {
      if (other === lane) neededMs = orderMs - 1
      else if (this.#passableMs(other, lane) < neededMs) return false
      // The entry's stamp would be the other lane's watermark, and tie with older records of other tasks.
      else if (this.#limitsStamps(other, lane) && other.watermarkMs < lane.watermarkMs) return false
    }
    return true
  }

  #passableMs(lane: Lane, waiting: Lane): number {
    return this.#limitsStamps(lane, waiting)
      ? Math.min(lane.passableMs, lane.watermarkMs)
      : lane.passableMs
  }

  /** True if `lane` is empty, and its watermark bounds the stamps with which the records of `waiting` are repartitioned. */
  #limitsStamps(lane: Lane, waiting: Lane): boolean {
    const sharesStamps =
      this.plan.feedsRepartition && lane.plan.to !== undefined && waiting.plan.to !== undefined
    return sharesStamps && lane.queue.head === undefined
  }
}
