/** The job that a handler of `client.jobs` receives. The members for flows are on its prototype, so they cost a plain job nothing. */
import { rejectOption } from '../../../../client/handler/options.ts'
import { type RunningJob, type Waiting } from '../jobs/job-queue-types.ts'
import { type QueuedRecord } from '../worker/queue-options.ts'
import { checkFlowJobs, type FlowJobs } from './flow-job.ts'
import { type FlowSlot, flowSlot } from './flow-worker.ts'
import { type JobChildren, noChildren } from './job-children.ts'

const waiting: Waiting = Object.freeze({ isWaiting: true })

export class HandledJob<T> implements RunningJob<T> {
  readonly id: string
  readonly value: T
  readonly priority: string
  readonly timestampMs: number
  readonly #record: { [flowSlot]?: FlowSlot }

  constructor(record: QueuedRecord<string, T> & { [flowSlot]?: FlowSlot }, priority: string) {
    this.id = record.id
    this.value = record.value
    this.priority = priority
    this.timestampMs = record.timestampMs
    this.#record = record
  }

  get step(): number {
    return this.#record[flowSlot]?.parent?.step ?? 0
  }

  get children(): JobChildren {
    return this.#record[flowSlot]?.parent?.childrenOf(this.step) ?? noChildren
  }

  /** A getter, so that a handler can destructure it. */
  get childrenOf(): RunningJob<T>['childrenOf'] {
    return (step) => {
      const { parent } = this.#record[flowSlot] ?? {}
      if (parent === undefined || !Number.isInteger(step) || step < 1 || step > parent.step)
        return rejectOption(
          `job ${this.id} is in step ${this.step}, so it has no children of step ${step}`,
        )
      return parent.childrenOf(step)
    }
  }

  get waitFor(): RunningJob<T>['waitFor'] {
    return (children: FlowJobs) => {
      checkFlowJobs('the argument of waitFor', children)
      const slot = (this.#record[flowSlot] ??= {})
      if (slot.waitsFor !== undefined)
        rejectOption(
          'waitFor was called twice in one attempt: pass all children at once, and return its result',
        )
      slot.waitsFor = children
      return waiting
    }
  }
}
