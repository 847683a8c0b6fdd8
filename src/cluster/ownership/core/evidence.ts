/**
 * What a caller knows about a cluster's topics and groups. An absent field is unknown and contradicts nothing, so the
 * less a caller knows, the more a topic's name counts.
 */
import { type GroupType } from '../../../protocol/core/api/consumer-groups.ts'
import { type TopologySpec } from '../../../protocol/core/api/streams-tasks.ts'
import { streamsRoles, type TopicConfigs } from './names.ts'

export interface TopicFacts {
  readonly name: string
  /** The topic's overrides, without inherited values. */
  readonly configs?: TopicConfigs | undefined
  readonly isMirror?: boolean | undefined
}

export interface GroupFacts {
  readonly id: string
  readonly type?: GroupType | undefined
  /** The topics in which a share group has delivery state. */
  readonly topics?: readonly string[] | undefined
  /** Only a streams group has one. */
  readonly topology?: TopologySpec | undefined
  /** The value of the group's `deadLetterKey`. */
  readonly deadLetterTopic?: string | undefined
}

export interface Evidence {
  readonly topics: readonly TopicFacts[]
  readonly groups?: readonly GroupFacts[] | undefined
  readonly auditTopic?: string | undefined
}

export const topicRoles = [
  'internal',
  'schemas',
  'audit',
  'connector',
  'retry',
  'dead-letter',
  'settled',
  'priority',
  'tasks',
  'dropped-records',
  ...streamsRoles,
] as const
export type TopicRole = (typeof topicRoles)[number]

/** What a topic is for, and what it belongs to. */
export interface TopicOwner {
  readonly role: TopicRole
  /** The queue's topic, or for `settled` the dead-letter topic. Empty if it is unknown or deleted. */
  readonly parents: readonly string[]
  /** The Streams application, or the share groups of a retry topic, as far as they are known. */
  readonly groups: readonly string[]
}

/** Returns the parts of `name` before each `separator`, longest first. */
export function prefixesOf(name: string, separator: string): readonly string[] {
  const prefixes: string[] = []
  for (let at = name.lastIndexOf(separator); at > 0; at = name.lastIndexOf(separator, at - 1))
    prefixes.push(name.slice(0, at))
  return prefixes
}
