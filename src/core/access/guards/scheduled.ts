/**
 * Guards of the operations on records for later. Only the leader of a partition of `__scheduled` knows the topic
 * of each of its records, so it checks the rights to change those (`core/schedule/judge.ts`).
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
