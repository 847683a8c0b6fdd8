/** Queries the states of jobs. Concurrent lookups in one queue share a request, so that many callers can poll. */
import {
  type DescribeJobsRequest,
  jobCountMax,
  type JobDescription,
} from '../../../core/api/jobs.ts'
import { type JobPosition } from '../../../core/coordinator/job-records.ts'
import { present } from '../../../../../base/assert.ts'
import { Coalescer } from '../../../../../runtime/coalescer.ts'
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import {
  checkDeadline,
  type Deadline,
  withDeadline,
} from '../../../../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../../../client/cluster/request-any-broker.ts'
import { SluiceError, sluiceErrorOf } from '../../../../../client/errors.ts'

interface Lookup {
  readonly position: JobPosition
  outcome?: JobDescription | SluiceError
}

interface QueueLookups {
  readonly requests: Coalescer
  pending: Lookup[]
  userCount: number
}

/** A shared request has no caller's deadline. Those with a later one repeat it. */
const requestMs = 5000
const what = 'the lookup of a job'

export class JobLookups {
  readonly #cluster: ClusterView
  readonly #queues = new Map<string, QueueLookups>()

  constructor(cluster: ClusterView) {
    this.#cluster = cluster
  }

  /** Returns the job's state at some time during the call. Transient errors are retried until the deadline. */
  async describe(
    groupId: string,
    position: JobPosition,
    deadline: Deadline,
  ): Promise<JobDescription> {
    const { clock } = this.#cluster.ports
    const key = `${position.topicId} ${groupId}`
    const queue = this.#queues.getOrInsertComputed(key, () =>
      this.#open({ groupId, topicId: position.topicId }),
    )
    queue.userCount += 1
    let last: SluiceError | undefined
    const why = (): unknown => last ?? this.#cluster.waits.reason()
    try {
      for (;;) {
        if (this.#cluster.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
        checkDeadline(clock, deadline, { what, why })
        const lookup: Lookup = { position }
        queue.pending.push(lookup)
        await withDeadline(queue.requests.run(), deadline, { clock, what, outcome: 'refused', why })
        const outcome = present(lookup.outcome, 'the outcome of a lookup')
        if (!(outcome instanceof SluiceError)) return outcome
        if (!outcome.isRetriable || outcome.code === 'UNKNOWN_TOPIC_ID') throw outcome
        last = outcome
      }
    } finally {
      if (--queue.userCount === 0) this.#queues.delete(key)
    }
  }

  #open(names: Pick<DescribeJobsRequest, 'groupId' | 'topicId'>): QueueLookups {
    const requests = new Coalescer(async () => {
      const lookups = queue.pending
      queue.pending = []
      try {
        await this.#request(names, lookups)
      } catch (cause) {
        for (const lookup of lookups) lookup.outcome ??= sluiceErrorOf(cause, what)
      }
    })
    const queue: QueueLookups = { requests, pending: [], userCount: 0 }
    return queue
  }

  async #request(
    names: Pick<DescribeJobsRequest, 'groupId' | 'topicId'>,
    lookups: readonly Lookup[],
  ): Promise<void> {
    const cluster = this.#cluster
    for (let from = 0; from < lookups.length;) {
      const asked = lookups.slice(from, from + jobCountMax)
      const jobs = asked.map(({ position: { partition, offset } }) => ({ partition, offset }))
      const deadline = { atMs: cluster.ports.clock.nowMs() + requestMs }
      const response = await requestAnyBroker(
        cluster,
        'describe-jobs',
        { ...names, jobs },
        { deadline },
      )
      if (response.jobs.length === 0)
        throw new SluiceError('UNKNOWN_SERVER_ERROR', 'the broker described none of the jobs')
      for (const [index, lookup] of asked.slice(0, response.jobs.length).entries())
        lookup.outcome = present(response.jobs[index], 'a described job')
      from += response.jobs.length
    }
  }
}
