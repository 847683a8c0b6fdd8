/** Answers for the partitions of `__share_group_state` that this broker leads: `ShareStates` decides. */
import { assert } from '../../../base/assert.ts'
import { type TopicId } from '../../../base/id.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { type Outcome, refuse } from '../../../core/api/error-code.ts'
import { shareStateTopic } from '../../../core/api/internal-topics.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import {
  type ResetShareStateRequest,
  type ResetShareStateResponse,
} from '../../../core/api/share-groups.ts'
import { coordinatorPartition } from '../../../core/coordinator/coordinator-partition.ts'
import {
  shareStateCodec,
  type ShareStateRecord,
  ShareStates,
} from '../../../core/coordinator/share/share-states.ts'
import { type Decision } from '../../../core/term/machine.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type Coordinator } from '../../term/coordinator.ts'
import { type MachinePlan } from '../../term/seat.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { coordinatorTopic } from '../handlers/find-coordinator.ts'

/** The machine that runs on each partition of that topic. */
export const shareStatePlan: MachinePlan<ShareStates, ShareStateRecord> = {
  topic: shareStateTopic,
  newMachine: () => new ShareStates(),
  codec: shareStateCodec,
}

const sweepPauseMs = 600_000
const sweepTimeoutMs = 5000
const changeCountMax = 10_000
const tokenLifeMs = 5000

export class ShareKeeper {
  readonly #parts: BrokerParts
  readonly #coordinator: Coordinator<ShareStates, ShareStateRecord>
  /** Ids of the resets that were committed here last. */
  readonly #changes = new RecentMap<string, true>(changeCountMax)
  /** Revisions of two state machines cannot be compared, so a token names its machine. */
  readonly #machineIds = new WeakMap<ShareStates, string>()

  constructor(parts: BrokerParts, coordinator: Coordinator<ShareStates, ShareStateRecord>) {
    this.#parts = parts
    this.#coordinator = coordinator
  }

  /** Makes a decision about a group's states, and answers when it is committed. */
  async ask<T>(
    { groupId }: { readonly groupId: string },
    context: RequestContext,
    decide: (states: ShareStates) => Decision<ShareStateRecord, T>,
  ): Promise<Outcome<T>> {
    const topic = coordinatorTopic(this.#parts, 'share group')
    if (topic === undefined)
      return refuse('NOT_COORDINATOR', `This broker does not know ${shareStateTopic} yet.`)
    const seat = this.#coordinator.seat(coordinatorPartition(groupId, topic.partitions.length))
    return seat.ok ? seat.value.ask(decide, context) : seat
  }

  /** Sets or forgets states, once: a first try that arrives after its retry would undo all that the group did since. */
  async reset(
    { changeId, token, ...request }: ResetShareStateRequest,
    context: RequestContext,
  ): Promise<Outcome<ResetShareStateResponse>> {
    let added: Pick<ResetShareStateResponse, 'token' | 'isStale'> = {}
    const outcome = await this.ask(request, context, (states) => {
      const isDone = changeId !== undefined && this.#changes.get(changeId) === true
      const { clock, entropy } = this.#parts.ports
      const machineId = this.#machineIds.get(states) ?? entropy.uuid()
      this.#machineIds.set(states, machineId)
      const version = `${machineId}/${states.revisionOf(request.groupId)}`
      const [readVersion, expiresAtMs] = token?.split('@') ?? [version, Infinity]
      const isStale = !isDone && !(readVersion === version && clock.nowMs() < Number(expiresAtMs))
      added = isStale ? { isStale } : { token: `${version}@${clock.nowMs() + tokenLifeMs}` }
      const decision = states.decideReset(
        isDone || isStale ? { groupId: request.groupId, partitions: [] } : request,
      )
      const isWrite = decision.ok && decision.records.length > 0
      assert(!isWrite || !(isDone || isStale), 'a repeated or stale reset writes no share state')
      return decision
    })
    if (!outcome.ok) return outcome
    if (changeId !== undefined && added.isStale !== true) this.#changes.set(changeId, true)
    return { ok: true, value: { ...outcome.value, ...added } }
  }

  /**
   * Regularly forgets the states in deleted topics. A topic that this broker does not know may be new, so it counts as
   * gone when it is missing twice, and the broker has heard from the controller meanwhile.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { ports, metadata, standing } = this.#parts
    let missedBefore = new Set<TopicId>()
    for (;;) {
      await sleep(ports.clock, sweepPauseMs, signal)
      if (signal.aborted) return
      const missed = new Set<TopicId>()
      const isGone = (id: TopicId): boolean => {
        if (metadata.current().topics.has(id)) return false
        missed.add(id)
        return missedBefore.has(id) && standing.isServing()
      }
      for (const seat of this.#coordinator.seats()) {
        const deadlineAtMs = ports.clock.nowMs() + sweepTimeoutMs
        await seat.ask((states) => states.decideSweep(isGone), { deadlineAtMs, mayBeOld: true })
      }
      missedBefore = missed
    }
  }
}
