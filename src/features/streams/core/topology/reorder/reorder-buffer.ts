/** Orders the lanes of one operator, as `InputOrder` orders the inputs of a task: by stamp, and the earlier lane wins a tie. */
import { Lane, type LaneHost } from './lane.ts'
import { type BufferPlan } from './reorder-plan.ts'
import { type ReorderStore } from './reorder-store.ts'

export class ReorderBuffer {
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
