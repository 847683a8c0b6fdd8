/**
 * Authorization guards for the scheduled record APIs. Only the leader of a `__scheduled` partition knows the target
 * topic of each record, so that leader authorizes changes to them (`core/schedule/judge.ts`).
 */
import { type Refusal } from '../../api/error-code.ts'
import { scheduledTopic } from '../../api/internal-topics.ts'
import { type Access } from '../authorizer.ts'
import { type Guard, maySee } from './guard.ts'

export const list: Guard<'list-scheduled'> = (access, request) => {
  const { topic: name } = request
  const refusal =
    name === undefined ? seesSome(access) : access.refusal('read', { type: 'topic', name })
  return (
    refusal ?? {
      request,
      complete: ({ topics, entries } = { topics: [], entries: [] }) => ({
        topics: topics.filter(({ topic }) => maySee(access, 'topic', topic)),
        entries,
      }),
    }
  )
}

export const change: Guard<'change-scheduled'> = seesSome

function seesSome(access: Access): Refusal | undefined {
  return access.refusal('describe', { type: 'topic', name: scheduledTopic })
}
