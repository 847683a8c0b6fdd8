/**
 * Authorization guards for the scheduled record APIs. Only the leader of a `__scheduled` partition knows the target
 * topic of each record, so that leader authorizes changes to them (`core/schedule/entry-validator.ts`).
 */
import { type Rejection } from '../../api/error-code.ts'
import { scheduledTopic } from '../../api/internal-topics.ts'
import { type Access } from '../authorizer.ts'
import { type Guard, mayDescribe } from './guard.ts'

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

export const change: Guard<'change-scheduled'> = describesScheduled

function describesScheduled(access: Access): Rejection | undefined {
  return access.denial('describe', { type: 'topic', name: scheduledTopic })
}
