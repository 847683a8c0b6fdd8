/** The duties of a `StreamThread` toward asynchronous operators: it provides their pool, and awaits them before a commit. */
import { type Topology } from '../../core/topology/topology.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { reasonOf } from '../../../../client/handler/dead-letter.ts'
import { delayMsOf } from '../../../../client/handler/retry-policy.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { type StreamTask } from '../tasks/stream-task.ts'
import { CallPool } from './call-pool.ts'

/** How long a closing application waits for its calls. */
const closeWaitMsMax = 10_000
/** The interval at which a waiting thread checks whether it must stop. */
const checkIntervalMs = 100
const logIntervalMs = 60_000

export function createCallPool(topology: Topology, cluster: ClusterView, group: string): CallPool {
  const { clock, entropy, telemetry } = cluster.ports
  const loggedAtMs = new Map<string, number>()
  const isLogDue = (subject: string): boolean => {
    if (clock.nowMs() - (loggedAtMs.get(subject) ?? -Infinity) < logIntervalMs) return false
    loggedAtMs.set(subject, clock.nowMs())
    return true
  }
  return new CallPool(topology, {
    cluster,
    backOff: async ({ operator, error, step, earlierCount }, signal) => {
      if (!signal.aborted && isLogDue(`retry ${operator}`))
        telemetry.log('warn', 'streams-call-retried', {
          operator,
          reason: `${operator} retries a call, and commits wait for it: ${reasonOf(error)}`,
        })
      await sleep(clock, delayMsOf(step, earlierCount, entropy), signal)
    },
    onAbandoned: (operator) => {
      const reason = `In application ${group}, ${operator} exceeded timeoutMs and ignored its signal. It may still be running: pass the signal to the calls that it awaits.`
      if (isLogDue(`abandon ${operator}`))
        telemetry.log('warn', 'handler-abandoned', { group, reason })
    },
  })
}

interface DrainDeps {
  readonly pool: CallPool
  readonly collector: RecordCollector
  readonly turns: TimeSlicer
  readonly isClosing: () => boolean
  readonly isLost: () => boolean
}

/** Processes the results of all calls. Returns false if the tasks must close without a commit instead. */
export async function drainCalls(
  tasks: readonly StreamTask[],
  { pool, collector, turns, isClosing, isLost }: DrainDeps,
): Promise<boolean> {
  const { clock } = pool.host.cluster.ports
  let endAtMs = Infinity
  while (!isLost() && clock.nowMs() < endAtMs) {
    for (const task of tasks) task.processResults(turns)
    await collector.send()
    const pending = tasks.flatMap(({ calls }) =>
      calls === undefined || calls.queues.size === 0 ? [] : calls.queues,
    )
    if (pending.length === 0) return true
    if (isClosing()) endAtMs = Math.min(endAtMs, clock.nowMs() + closeWaitMsMax)
    if (!pending.some(({ isReady }) => isReady))
      await pool.ended.wait({ timeout: { clock, ms: checkIntervalMs } })
    await turns.pause()
  }
  return false
}
