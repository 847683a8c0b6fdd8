/**
 * Resolves the subscriptions of group members to topics, using one metadata image and the members' ACLs. It also hashes
 * the result, so that the coordinator can detect when a group needs a new assignment.
 */
import { utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { topicId, type TopicId } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { type MemberMetadata } from './records.ts'
import { parseTopicPattern } from '../../../../base/topic-pattern.ts'
import { hasInternalPrefix } from '../../../../protocol/core/api/internal-topics.ts'

type TopicsImage = Pick<MetadataImage, 'topics' | 'topicIds'> &
  Partial<Pick<MetadataImage, 'mirrors'>>

type Subscription = Pick<MemberMetadata, 'topicNames' | 'topicPattern' | 'principal' | 'host'>

/** The requesting client. Without a principal, its access is unrestricted. */
type Requester = Pick<Subscription, 'principal' | 'host'>

/** The permissions of one principal at one address. The object keeps its identity until those permissions change. */
interface ReadAccess {
  readonly denialByTopicId: (operation: 'read', id: TopicId) => object | undefined
  readonly denial: (
    operation: 'read',
    topic: { readonly type: 'topic'; readonly name: string },
  ) => Rejection | undefined
}

/** The part of `cluster/access/core/authorizer.ts` that groups need. */
export interface MemberAuthorizer {
  /** Returns undefined for a principal whose access is unrestricted. */
  readonly accessOf: (principal: string, peer: string) => ReadAccess | undefined
}

const noTopics: readonly TopicId[] = []

interface Subscribers {
  readonly members: { readonly values: () => Iterable<Subscription> }
}

/** Looks up topics and caches pattern matches. The coordinator creates one instance per metadata image. */
export class SubscriptionResolver {
  readonly #image: TopicsImage
  readonly #matches = new Map<string, readonly TopicId[]>()
  readonly #authorizer: MemberAuthorizer | undefined
  /** For each reader and pattern, the matching topics that the reader may read. */
  readonly #readable = new WeakMap<ReadAccess, Map<string, readonly TopicId[]>>()
  readonly #hashes = new WeakMap<Subscribers['members'], number>()

  constructor(image: TopicsImage, authorizer?: MemberAuthorizer) {
    this.#image = image
    this.#authorizer = authorizer
  }

  /** True only if no topic was created or deleted between the two images. */
  hasSameTopicIds(other: SubscriptionResolver): boolean {
    return this.#image.topicIds === other.#image.topicIds
  }

  byId(id: string): TopicImage | undefined {
    return this.#image.topics.get(topicId(id))
  }

  byName(name: string): TopicImage | undefined {
    const id = this.#image.topicIds.get(name)
    return id === undefined ? undefined : this.#image.topics.get(id)
  }

  /** The source cluster of a mirror topic; undefined for an ordinary or promoted topic. */
  mirrorSourceOf(id: TopicId): string | undefined {
    const mirrored = this.#image.mirrors?.topics.get(id)
    return mirrored?.phase === 'promoted' ? undefined : mirrored?.sourceId
  }

  /** Returns the IDs of the existing topics to which a member subscribes. */
  idsOf(member: Subscription): readonly string[] {
    const named = member.topicNames.flatMap((name) => this.#image.topicIds.get(name) ?? [])
    return [...new Set([...named, ...this.#matchingFor(member)])]
  }

  /** Returns the names of the topics that fully match an RE2 expression. */
  namesMatching(pattern: string): readonly string[] {
    return this.#matching(pattern).flatMap((id) => this.byId(id)?.name ?? [])
  }

  /** Denies a client that may not read one of these topics, whether or not the topic exists. */
  authorizeNames(requester: Requester, names: readonly string[]): Rejection | undefined {
    const reader = this.#readerOf(requester)
    return names
      .map((name) => reader?.denial('read', { type: 'topic', name }))
      .find((rejection) => rejection !== undefined)
  }

  /**
   * Denies a client that may not read every topic that a pattern matches. The error names no topic, because the client
   * may not be allowed to know of it.
   */
  authorizePattern(requester: Requester, topicPattern: string): Rejection | undefined {
    const readable = this.#matchingFor({ ...requester, topicPattern })
    if (readable.length === this.#matching(topicPattern).length) return undefined
    const message = `${requester.principal ?? ''} is not authorized to read every topic that ${topicPattern} matches. Narrow the pattern, or add the ACLs.`
    return reject('TOPIC_AUTHORIZATION_FAILED', message)
  }

  /** Returns the partition count, by topic ID, of every topic to which a member of the group subscribes. */
  partitionCounts({ members }: Subscribers): ReadonlyMap<string, number> {
    const counts = new Map<string, number>()
    const seen = new Set<string | readonly TopicId[]>()
    for (const member of members.values()) {
      const [names, matches] = [member.topicNames.join('\n'), this.#matchingFor(member)]
      if (seen.has(names) && seen.has(matches)) continue
      seen.add(names).add(matches)
      for (const id of this.idsOf(member)) {
        counts.set(id, this.byId(id)?.partitions.length ?? 0)
      }
    }
    return counts
  }

  /**
   * Returns a hash that changes when a subscribed topic is created, is deleted or gains partitions, and when ACLs
   * change what a member's pattern matches.
   */
  hashOf(group: Subscribers): number {
    const known = this.#hashes.get(group.members)
    if (known !== undefined) return known
    const lines = [...this.partitionCounts(group)].map(([id, count]) => `${id} ${count}`)
    const owners = new Map<readonly TopicId[], string>()
    for (const member of group.members.values())
      if (member.principal !== undefined) owners.set(this.#matchingFor(member), member.principal)
    for (const [ids, principal] of owners) lines.push(`${principal} ${ids.toSorted().join()}`)
    const hash = lines.length === 0 ? 0 : crc32c(utf8(lines.sort().join('\n')))
    this.#hashes.set(group.members, hash)
    return hash
  }

  /**
   * Returns the readable topics that match a member's pattern. Members with the same pattern and permissions share one
   * array.
   */
  #matchingFor(member: Omit<Subscription, 'topicNames'>): readonly TopicId[] {
    const { topicPattern } = member
    if (topicPattern === undefined) return noTopics
    const all = this.#matching(topicPattern)
    const reader = this.#readerOf(member)
    if (reader === undefined) return all
    const known = this.#readable.getOrInsertComputed(reader, () => new Map())
    return known.getOrInsertComputed(topicPattern, () =>
      all.filter((id) => reader.denialByTopicId('read', id) === undefined),
    )
  }

  #readerOf({ principal, host }: Requester): ReadAccess | undefined {
    return principal === undefined ? undefined : this.#authorizer?.accessOf(principal, host)
  }

  #matching(pattern: string): readonly TopicId[] {
    const known = this.#matches.get(pattern)
    if (known !== undefined) return known
    const parsed = parseTopicPattern(pattern)
    const ids: TopicId[] = []
    for (const [name, id] of this.#image.topicIds.entries()) {
      if (parsed.ok && !hasInternalPrefix(name) && parsed.matches(name)) ids.push(id)
    }
    this.#matches.set(pattern, ids)
    return ids
  }
}
