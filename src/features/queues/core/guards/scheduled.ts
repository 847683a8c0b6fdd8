/**
 * Authorization guards for the scheduled record APIs. Only the leader of a `__scheduled` partition knows the target
 * topic of each record, so that leader authorizes changes to them (`features/queues/core/schedule/entry-validator.ts`).
 */
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type Access } from '../../../../cluster/access/core/authorizer.ts'
import { type Guard, mayDescribe } from '../../../../cluster/access/core/guards/guard.ts'

export const list: Guard<'list-scheduled'> = (access, request) => {
  const { topic: name } = request
  const denial =
    name === undefined ? describesScheduled(access) : access.denial('read', { type: 'topic', name })
  return (
    denial ?? {
      request,
      complete: ({ topics, entries } = { topics: [], entries: [] }) => ({
        topics: topics.filter(({ topic }) => mayDescribe(access, 'topic', topic)),
        entries,
      }),
    }
  )
}

/** The leader also checks that the caller sent each record, or may read the topic. */
export const describe: Guard<'describe-scheduled'> = (access, { topic: name }) =>
  access.denial('describe', { type: 'topic', name })

export const change: Guard<'change-scheduled'> = describesScheduled

export const listSchedules: Guard<'list-schedules'> = (access, request) => {
  const { topic: name } = request
  if (name !== undefined) return access.denial('read', { type: 'topic', name })
  return (
    describesScheduled(access) ?? {
      request,
      complete: ({ schedules } = { schedules: [] }) => ({
        schedules: schedules.filter(({ topic }) => mayDescribe(access, 'topic', topic)),
      }),
    }
  )
}

/** The leader also checks that the caller may change a schedule that another principal owns. */
export const changeSchedule: Guard<'change-schedule'> = (access, { action, topic }) => {
  const operation = action === 'pause' || action === 'remove' ? 'describe' : 'write'
  return (
    access.denial(operation, { type: 'topic', name: topic }) ??
    access.denial(operation, { type: 'topic', name: scheduledTopic })
  )
}

function describesScheduled(access: Access): Rejection | undefined {
  return access.denial('describe', { type: 'topic', name: scheduledTopic })
}
