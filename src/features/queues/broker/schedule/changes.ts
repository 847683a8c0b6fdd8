/** Wraps the requests that change entries or schedules, so that the dispatcher can queue them and decide them in a round. */
import { type Offset } from '../../../../base/id.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  scheduledCountMax,
  type ChangeScheduledRequest,
  type ChangeScheduledResponse,
  type ScheduledChange,
} from '../../core/api/scheduled.ts'
import {
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
} from '../../core/api/schedules.ts'
import { type Sender } from '../../core/schedule/entry.ts'
import { scheduleKey } from '../../core/schedule/records.ts'
import { type ChargeOccurrence } from '../../core/schedule/repeating/repeating.ts'
import { type Round } from '../../core/schedule/round.ts'
import { decideScheduleChange } from '../../core/schedule/repeating/schedule-change.ts'
import { type ScheduleIndex } from './schedule-index.ts'

export interface Change<T> {
  /** The principal whose share of the queue the change takes. */
  readonly principal: string
  /** Whether the change must wait for the next round, because it depends on something that this one has changed. */
  readonly isBlocked: (round: Round) => boolean
  /** Adds the change to the round. The result is valid once the round is committed. */
  readonly decide: (round: Round, index: ScheduleIndex) => Promise<Outcome<T>>
}

/** Changes nothing. Its commit proves that this broker was still the leader. */
export function noChange({ principal }: Sender): Change<undefined> {
  return {
    principal,
    isBlocked: () => false,
    decide: async () => Promise.resolve({ ok: true, value: undefined }),
  }
}

/** Cancels or retries entries. */
export function entryChange(
  request: ChangeScheduledRequest,
  caller: Sender,
): Change<ChangeScheduledResponse> {
  const { ids, deduplicationId } = request
  const change = { ...request, caller }
  const isBlocked = (round: Round, id: Offset | undefined): boolean =>
    id !== undefined && round.hasChanged(id)
  return {
    principal: caller.principal,
    isBlocked: (round) => isBlocked(round, ids[0]),
    decide: async (round, index) => {
      if (deduplicationId !== undefined)
        return { ok: true, value: { changes: [round.changeNamed(change, deduplicationId)] } }
      const changes: ScheduledChange[] = []
      for (const id of ids.slice(0, scheduledCountMax)) {
        if (round.isFull() || isBlocked(round, id)) break
        changes.push(round.change(change, id, await index.entryBytes(id)))
      }
      return { ok: true, value: { changes } }
    },
  }
}

/** Ends the deduplication windows of these receipts. */
export function windowRelease(
  ids: readonly Offset[],
  caller: Sender,
): Change<ChangeScheduledResponse> {
  return {
    principal: caller.principal,
    isBlocked: () => false,
    decide: async (round, index) => {
      const changes: ScheduledChange[] = []
      for (const id of ids) {
        await index.yieldIfBusy()
        const entry = round.read(id)
        if (entry !== undefined) changes.push(round.releaseWindow(caller, { id, entry }))
      }
      return { ok: true, value: { changes } }
    },
  }
}

/** Creates, updates, pauses, resumes, runs or removes a schedule. */
export function scheduleChange(
  request: ChangeScheduleRequest,
  caller: Sender,
  charge: ChargeOccurrence,
): Change<ChangeScheduleResponse> {
  return {
    principal: caller.principal,
    isBlocked: (round) => round.hasAdded(scheduleKey(request.topic, request.schedule)),
    decide: async (round, index) => {
      await index.yieldIfBusy()
      return decideScheduleChange(round, request, caller, charge)
    },
  }
}
