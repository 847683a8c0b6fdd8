/** Reads the children of a running job for its handler, a page at a time. They no longer change once the job runs. */
import { lenientTextOf } from '../../../../base/bytes.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { type FlowJobView } from '../../core/api/flows.ts'

/** A child as its parent sees it. Only an optional one can be dead or cancelled. */
export type ChildJob<R = unknown> = {
  /** The child's ID. */
  readonly id: string
  /** Its position among all children of the step, from 0. */
  readonly index: number
} & (
  | { readonly state: 'completed'; readonly result: R }
  | { readonly state: 'dead' | 'cancelled'; readonly lastError: string | undefined }
)

/** The part of a `JobQueue` that names the queue of some children, and types their results. */
export interface ChildQueue<R> {
  /** The name of the queue. */
  readonly name: string
  /** Only its type is used. */
  readonly result: (id: string) => Promise<R>
  /** @internal */
  readonly storesResults: () => Promise<boolean>
}

/** The children of one step of a job. Name their queue by its `JobQueue`, which types the results, or by its name. */
export interface JobChildren {
  /** The number of children, in all queues. */
  readonly count: number
  /** Yields the results of the completed children in a queue, in the order in which they were added. The queue needs `results`. */
  readonly results: <R>(queue: ChildQueue<R> | string) => AsyncIterable<R>
  /** Like `results`, but yields every child in the queue with its outcome. It needs no `results`. */
  readonly of: <R>(queue: ChildQueue<R> | string) => AsyncIterable<ChildJob<R>>
}

/** Returns a non-empty prefix of the children from this index on. */
type ReadPage = (first: number) => Promise<readonly FlowJobView[]>

export const noChildren = jobChildren(0, async () => Promise.resolve([]))

export function jobChildren(count: number, read: ReadPage): JobChildren {
  async function* views(queue: unknown): AsyncGenerator<readonly [FlowJobView, number]> {
    const name = nameOfQueue(queue)
    for (let first = 0; first < count;) {
      const page = await read(first)
      if (page.length === 0)
        throw new SluiceError(
          'JOB_NOT_FOUND',
          'the children of this job are gone: its flow has ended',
        )
      for (const view of page) {
        if (view.topic === '') throw unreadableChild(first)
        if (queueOf(view.topic) === name) yield [view, first]
        first += 1
      }
    }
  }
  return {
    count,
    async *results<R>(queue: ChildQueue<R> | string) {
      nameOfQueue(queue)
      if (typeof queue === 'object' && !(await queue.storesResults()))
        rejectOption(`queue ${queue.name} stores no results: declare it with results: true`)
      for await (const [view] of views(queue))
        if (view.state === 'completed') yield resultOf<R>(view)
    },
    async *of<R>(queue: ChildQueue<R> | string) {
      for await (const [view, index] of views(queue)) {
        const { jobId: id, state, lastError } = view
        yield state === 'completed'
          ? { id, index, state, result: resultOf<R>(view) }
          : { id, index, state: state === 'dead' ? state : 'cancelled', lastError }
      }
    },
  }
}

function nameOfQueue(queue: unknown): string {
  const name: unknown =
    typeof queue === 'object' && queue !== null ? Reflect.get(queue, 'name') : queue
  return typeof name === 'string'
    ? name
    : rejectOption('name the queue of the children: children.results(pages)')
}

// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller vouches for the type
function resultOf<R>({ result }: FlowJobView): R {
  return (result && JSON.parse(lenientTextOf(result))) as R // decoder
}

/** It may be in the requested queue, so skipping it could give a wrong result. */
function unreadableChild(index: number): SluiceError {
  const message = `this worker may not read child ${index} of its job: grant it Read on the topic and Describe on the group of each queue of the children`
  return new SluiceError('TOPIC_AUTHORIZATION_FAILED', message)
}
