/**
 * The topics of one metadata image, as groups need them: which ones a subscription names, and whether that
 * changed.
 */
import { utf8 } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { topicId, type TopicId } from '../../../base/id.ts'
import { refuse, type Refusal } from '../../api/error-code.ts'
import { type MetadataImage, type TopicImage } from '../../metadata/image/image.ts'
import { type MemberMetadata } from './records.ts'
import { parseTopicPattern } from '../../../base/topic-pattern.ts'

type TopicsImage = Pick<MetadataImage, 'topics' | 'topicIds'> &
  Partial<Pick<MetadataImage, 'mirrors'>>

type Subscription = Pick<MemberMetadata, 'topicNames' | 'topicPattern' | 'principal' | 'host'>

/** The client that asks. Without a principal it may read everything. */
type Asker = Pick<Subscription, 'principal' | 'host'>

/** The rights of one principal at one address: the same object for as long as they stay the same. */
interface Reader {
  readonly refusalAt: (operation: 'read', id: TopicId) => object | undefined
  readonly refusal: (
    operation: 'read',
    topic: { readonly type: 'topic'; readonly name: string },
  ) => Refusal | undefined
}

/** The part of `core/access/authorizer.ts` that groups need. */
export interface MemberRights {
  /** Undefined for a principal who may read everything. */
  readonly accessOf: (principal: string, peer: string) => Reader | undefined
}

const none: readonly TopicId[] = []

interface Subscribers {
  readonly members: { readonly values: () => Iterable<Subscription> }
}

/** Looks names up, and remembers what patterns match. Made anew for each image. */
export class Topics {
  readonly #image: TopicsImage
  readonly #matches = new Map<string, readonly TopicId[]>()
  readonly #rights: MemberRights | undefined
  /** By pattern, the matches that a reader may read. */
  readonly #readable = new WeakMap<Reader, Map<string, readonly TopicId[]>>()
  readonly #hashes = new WeakMap<Subscribers['members'], number>()

  constructor(image: TopicsImage, rights?: MemberRights) {
    this.#image = image
    this.#rights = rights
  }

  /** A topic by its id. */
  byId(id: string): TopicImage | undefined {
    return this.#image.topics.get(topicId(id))
  }

  /** A topic by its name. */
  byName(name: string): TopicImage | undefined {
    const id = this.#image.topicIds.get(name)
    return id === undefined ? undefined : this.#image.topics.get(id)
  }

  /** The source cluster of a mirror topic; undefined for an ordinary or promoted topic. */
  mirrorSourceOf(id: TopicId): string | undefined {
    const mirrored = this.#image.mirrors?.topics.get(id)
    return mirrored?.phase === 'promoted' ? undefined : mirrored?.sourceId
  }

  /** Ids of the topics that a member subscribes to and that exist. */
  idsOf(member: Subscription): readonly string[] {
    const named = member.topicNames.flatMap((name) => this.#image.topicIds.get(name) ?? [])
    return [...new Set([...named, ...this.#matchingFor(member)])]
  }

  /** Names of the topics whose whole names match an RE2 expression. */
  namesMatching(pattern: string): readonly string[] {
    return this.#matching(pattern).flatMap((id) => this.byId(id)?.name ?? [])
  }

  /** Refuses a client that may not read one of these topics, whether it exists or not. */
  refuseNames(asker: Asker, names: readonly string[]): Refusal | undefined {
    const reader = this.#readerOf(asker)
    return names
      .map((name) => reader?.refusal('read', { type: 'topic', name }))
      .find((refusal) => refusal !== undefined)
  }

  /** Refuses a client that may not read all that a pattern matches. The topic is not named: the client may not know of it. */
  refusePattern(asker: Asker, topicPattern: string): Refusal | undefined {
    const readable = this.#matchingFor({ ...asker, topicPattern })
    if (readable.length === this.#matching(topicPattern).length) return undefined
    const message = `${asker.principal ?? ''} is not authorized to read every topic that ${topicPattern} matches. Narrow the pattern, or add the ACLs.`
    return refuse('TOPIC_AUTHORIZATION_FAILED', message)
  }

  /** Partition counts, by id, of all that a group's members subscribe to. */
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

  /** A hash that changes when a topic of the group is made, is deleted or gets more partitions, and when a member may read other topics. */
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

  /** The topics that a member's pattern stands for. Members with the same pattern and rights get the same array. */
  #matchingFor(member: Omit<Subscription, 'topicNames'>): readonly TopicId[] {
    const { topicPattern } = member
    if (topicPattern === undefined) return none
    const all = this.#matching(topicPattern)
    const reader = this.#readerOf(member)
    if (reader === undefined) return all
    const known = this.#readable.get(reader) ?? new Map<string, readonly TopicId[]>()
    this.#readable.set(reader, known)
    const ids =
      known.get(topicPattern) ?? all.filter((id) => reader.refusalAt('read', id) === undefined)
    known.set(topicPattern, ids)
    return ids
  }

  #readerOf({ principal, host }: Asker): Reader | undefined {
    return principal === undefined ? undefined : this.#rights?.accessOf(principal, host)
  }

  #matching(pattern: string): readonly TopicId[] {
    const known = this.#matches.get(pattern)
    if (known !== undefined) return known
    const parsed = parseTopicPattern(pattern)
    const ids: TopicId[] = []
    for (const [name, id] of this.#image.topicIds.entries()) {
      if (parsed.ok && !name.startsWith('__') && parsed.matches(name)) ids.push(id)
    }
    this.#matches.set(pattern, ids)
    return ids
  }
}
