/**
 * Guards of the operations on records for later. Only the leader of a partition of `__scheduled` knows the topic
 * of each of its records, so it checks the rights on those (`core/schedule/judge.ts`).
 */
import { type Refusal } from '../../api/error-code.ts'
import { scheduledTopic } from '../../api/internal-topics.ts'
import { type Access } from '../authorizer.ts'
import { type Guard } from './guard.ts'

export const list: Guard<'list-scheduled'> = (access, { topic }) =>
  topic === undefined ? seesSome(access) : access.refusal('read', { type: 'topic', name: topic })

export const change: Guard<'change-scheduled'> = seesSome

function seesSome(access: Access): Refusal | undefined {
  return access.refusal('describe', { type: 'topic', name: scheduledTopic })
}
