/** Requests an erasure pass from one broker, and repeats the request until that pass has ended. */
import { type ClusterView } from '../cluster/cluster-view.ts'
import { deadlineOf, remainingMs } from '../cluster/deadline.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { SluiceError } from '../errors.ts'
import { type CallOptions } from '../records.ts'

type Api = Apis['erase-deleted-records']

const defaultTimeoutMs = 3_600_000
/** A broker that does not respond for this long is reported, however long the pass may take. */
const requestMs = { min: 1000, max: 10_000 } as const

export async function awaitErasure(
  { ports: { clock } }: ClusterView,
  options: CallOptions,
  send: (request: Api['request'], options: CallOptions) => Promise<Api['response']>,
): Promise<void> {
  const deadline = deadlineOf(clock, options, defaultTimeoutMs)
  for (let request: Api['request'] = {}; ;) {
    const timeoutMs = Math.min(requestMs.max, remainingMs(clock, deadline, requestMs.min))
    const { ticket, isDone, problems } = await send(request, { ...options, timeoutMs })
    if (problems.length > 0) throw new SluiceError('KAFKA_STORAGE_ERROR', problems.join('; '))
    if (isDone) return
    if (remainingMs(clock, deadline, 0) === 0)
      throw new SluiceError(
        'TIMED_OUT',
        'the erasure pass is still running, and needs a longer timeout',
      )
    request = { ticket }
  }
}
