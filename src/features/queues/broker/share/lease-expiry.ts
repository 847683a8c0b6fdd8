/**
 * Makes stored locks and permits expire although no member fetches their partition. Only a leader that has loaded a
 * share-partition expires them, and a new leader loads it on the first request. So the share coordinator sends one.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type StoredRecord } from '../../core/coordinator/share-state-machine.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { type ShareCoordinator } from './share-coordinator.ts'

const checkMs = 2000
const concurrencyMax = 16

/** Runs until `signal` aborts. */
export async function runLeaseExpiry(
  deps: BrokerDeps,
  coordinator: ShareCoordinator,
  signal: AbortSignal,
): Promise<void> {
  // A state that changes between two checks has a leader that works on it.
  let before = new Set<StoredRecord>()
  for (;;) {
    await sleep(longTermOf(deps.ports.clock), checkMs, signal)
    if (signal.aborted) return
    const leased = await coordinator.leasedStates()
    const { topics } = deps.metadata.current()
    const unchanged = leased.filter((stored) => before.has(stored))
    before = new Set(leased)
    const byLeader = Map.groupBy(
      unchanged,
      ({ topicId, partition }) => topics.get(topicId)?.partitions.at(partition)?.leader,
    )
    await Promise.all(
      Array.from(byLeader, async ([leader, states]) =>
        leader === undefined ? undefined : load(deps, leader, states, signal),
      ),
    )
  }
}

/** A failure is left to the next check. */
async function load(
  deps: BrokerDeps,
  leader: NodeId,
  states: readonly StoredRecord[],
  signal: AbortSignal,
): Promise<void> {
  await mapBounded(
    concurrencyMax,
    [...Map.groupBy(states, (one) => one.groupId)],
    async ([groupId, own]) => {
      const partitions = own.map(({ topicId, partition }) => ({
        topicId,
        partition,
        acknowledgements: [],
        needsState: true as const,
      }))
      const request = {
        groupId,
        memberId: 'coordinator',
        waitMsMax: 0,
        bytesMax: 0,
        recordCountMax: 0,
        partitions,
      }
      await deps.leaderCalls.attempt(
        () => leader,
        { api: 'share-fetch', request },
        { timeoutMs: checkMs, signal },
      )
    },
  )
}
