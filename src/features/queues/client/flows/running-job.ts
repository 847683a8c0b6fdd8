/**
 * The job that a handler of `client.jobs` receives. The members for flows are on its prototype, so they cost a plain job
 * nothing. A handler's thread creates it too, so this loads little else.
 */
import { assert } from '../../../../base/assert.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { type FlowJobView } from '../../core/api/flows.ts'
import type { RunningJob, Waiting } from '../jobs/job-queue-types.ts'
import { checkFlowJobs, type FlowJobs } from './flow-job.ts'
import { type JobChildren, jobChildren, noChildren } from './job-children.ts'

export const flowSlot = Symbol('flowSlot')

export interface ParentState {
  readonly step: number
  /** The number of children in each step. */
  readonly childCounts: readonly number[]
  /** Returns a non-empty prefix of a step's children from an index on. */
  readonly read: (step: number, first: number) => Promise<readonly FlowJobView[]>
}

/** What the handler of `client.jobs` and its processor share about one attempt. */
export interface FlowSlot {
  /** Absent for a plain job, and for one without children. */
  parent?: ParentState
  /** Set by `waitFor`. */
  waitsFor?: FlowJobs
}

type JobFields<T> = Pick<RunningJob<T>, 'id' | 'value' | 'timestampMs'> & { [flowSlot]?: FlowSlot }

const waiting: Waiting = Object.freeze({ isWaiting: true })

export class HandledJob<T> implements RunningJob<T> {
  readonly id: string
  readonly value: T
  readonly priority: string
  readonly timestampMs: number
  readonly #record: { [flowSlot]?: FlowSlot }

  constructor(record: JobFields<T>, priority: string) {
    this.id = record.id
    this.value = record.value
    this.priority = priority
    this.timestampMs = record.timestampMs
    this.#record = record
  }

  /** The slot of a job that a handler has received. */
  static slotOf(job: object): FlowSlot {
    assert(#record in job, 'only the job of a handler has a slot')
    return (job.#record[flowSlot] ??= {})
  }

  get step(): number {
    return this.#record[flowSlot]?.parent?.step ?? 0
  }

  get children(): JobChildren {
    return childrenIn(this.#record[flowSlot]?.parent, this.step)
  }

  /** A getter, so that a handler can destructure it. */
  get childrenOf(): RunningJob<T>['childrenOf'] {
    return (step) => {
      const { parent } = this.#record[flowSlot] ?? {}
      if (parent === undefined || !Number.isInteger(step) || step < 1 || step > parent.step)
        return rejectOption(
          `job ${this.id} is in step ${this.step}, so it has no children of step ${step}`,
        )
      return childrenIn(parent, step)
    }
  }

  get waitFor(): RunningJob<T>['waitFor'] {
    return (children: FlowJobs) => {
      checkFlowJobs('the argument of waitFor', children)
      const slot = HandledJob.slotOf(this)
      if (slot.waitsFor !== undefined)
        rejectOption(
          'waitFor was called twice in one attempt: pass all children at once, and return its result',
        )
      slot.waitsFor = children
      return waiting
    }
  }
}

function childrenIn(parent: ParentState | undefined, step: number): JobChildren {
  const count = parent?.childCounts[step - 1] ?? 0
  return parent === undefined || count === 0
    ? noChildren
    : jobChildren(count, async (first) => parent.read(step, first))
}
