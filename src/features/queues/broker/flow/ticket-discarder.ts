/**
 * Takes the tickets of cancelled and suspending jobs out of their queues. It sends each discard row to the ticket's
 * partition leader until that has confirmed it. A partition that does not respond delays no other.
 */
import { partitionKey } from '../../../../base/id.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type TicketPosition } from '../../core/api/flows.ts'
import { type JobReport } from '../../core/api/jobs.ts'
import { type DiscardRow } from '../../core/flow/flow-rows.ts'
import { currentPosition } from '../../core/flow/flow-views.ts'
import { decideEach, describeTickets, type FollowUpContext } from './follow-up.ts'

interface Discard {
  readonly name: string
  readonly row: DiscardRow
  /** Undefined if the topic was deleted. */
  readonly at: TicketPosition | undefined
}

const rowCountMax = 1000
/** Time for a leader to claim the share state and to save it. */
const attemptMs = 9000
const retryDelayMs = 200

export class TicketDiscarder {
  readonly #context: FollowUpContext
  /** The partitions with a request in flight. Each has at most one, and wakes the next pass when it ends. */
  readonly #busy = new Set<string>()

  constructor(context: FollowUpContext) {
    this.#context = context
  }

  readonly pass = async (wake: () => void): Promise<boolean> => {
    const { rows, deps, signal } = this.#context
    for (let from = ''; !signal.aborted;) {
      const page = await rows.page('d', { from }, rowCountMax)
      const image = deps.metadata.current()
      const discards = page.map(({ name, row }) => ({
        name,
        row,
        at: currentPosition(image, row.topic, row),
      }))
      for (const [key, own] of Map.groupBy(discards, ({ row }) => partitionKey(row)))
        if (!this.#busy.has(key)) this.#start(key, own, wake)
      const last = page.at(-1)?.name
      if (last === undefined || page.length < rowCountMax) break
      // A flow with many discards continues in the next pass.
      from = `${last.slice(0, last.indexOf(' '))} ~`
    }
    return false
  }

  #start(key: string, discards: readonly Discard[], wake: () => void): void {
    const { deps, signal } = this.#context
    this.#busy.add(key)
    deps.background.spawn('flow-discards', async () => {
      // After a success, the round that deletes the rows wakes the next pass, once the index has it.
      const isDone = await this.#discard(discards)
      if (!isDone) await sleep(deps.ports.clock, retryDelayMs, signal)
      this.#busy.delete(key)
      wake()
    })
  }

  async #discard(discards: readonly Discard[]): Promise<boolean> {
    const topic = discards[0]?.row.topic ?? ''
    if (!(await this.#send(topic, discards))) return false
    const suspending = discards.flatMap(({ row, at }) => (row.ref === undefined ? [] : (at ?? [])))
    const seen = await describeTickets(this.#context, topic, suspending)
    if (seen === undefined) return false
    const isDecided = await decideEach(this.#context, discards, (graph, { name, row }) => {
      graph.discarded(name, seen.get(row.offset))
    })
    // The index has a round once the next has begun. Until then, a pass would find the same rows.
    return isDecided && (await this.#context.decide(() => undefined)).ok
  }

  async #send(topic: string, discards: readonly Discard[]): Promise<boolean> {
    const { deps, signal } = this.#context
    const first = discards.find(({ at }) => at !== undefined)?.at
    if (first === undefined) return true
    const { topicId, partition } = first
    const acknowledgements = discards
      .flatMap(({ row, at }) => {
        const report: JobReport =
          row.ref === undefined ? { hasEndedInFlow: true } : { continuesInFlow: true }
        return at === undefined
          ? []
          : { first: at.offset, last: at.offset, type: 'discard' as const, report }
      })
      .sort((one, other) => one.first - other.first)
    const request = {
      groupId: queueOf(topic),
      memberId: 'flows',
      waitMsMax: 0,
      bytesMax: 0,
      recordCountMax: 0,
      partitions: [{ topicId, partition, from: 'earliest' as const, acknowledgements }],
    }
    const outcome = await deps.leaderCalls.attempt(
      () => deps.metadata.current().topics.get(topicId)?.partitions.at(partition)?.leader,
      { api: 'share-fetch', request },
      { timeoutMs: attemptMs, signal },
    )
    if (outcome?.ok !== true) return false
    const code = outcome.value.partitions[0]?.acknowledgeError?.code
    // An unclean election has lost the record.
    return code === undefined || code === 'OFFSET_OUT_OF_RANGE'
  }
}
