/**
 * Says which topics features own, and which topics belong together. Backups, restores, mirrors, `apply`, `export`,
 * `doctor`, deletions and the console all use this class, so that they agree.
 */
import { unreachable } from '../../../base/assert.ts'
import { isInternalTopic, schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type Evidence, prefixesOf, type TopicOwner, type TopicRole } from './evidence.ts'
import { isConnectorsTopic, streamsRoles } from './names.ts'
import { queueOwners } from './queue-topics.ts'
import { streamsOwners } from './streams-topics.ts'
import { type RelatedTopic } from './topic-state.ts'

const userRoles: readonly TopicRole[] = ['dead-letter', 'priority', 'audit']

export class TopicOwnership {
  readonly #owners: ReadonlyMap<string, TopicOwner>
  readonly #mirrors: ReadonlySet<string>
  readonly #children: ReadonlyMap<string, readonly { readonly name: string }[]>
  readonly #ofApplication: ReadonlyMap<string, readonly { readonly name: string }[]>

  constructor(evidence: Evidence) {
    const streams = streamsOwners(evidence)
    const owners = new Map([...queueOwners(evidence), ...streams])
    for (const { name } of evidence.topics) {
      const role = clusterRoleOf(name, evidence)
      if (role !== undefined) owners.set(name, { role, parents: [], groups: [] })
    }
    this.#owners = owners
    this.#mirrors = new Set(
      evidence.topics.flatMap((one) => (one.isMirror === true ? one.name : [])),
    )
    this.#children = Map.groupBy(
      [...owners].flatMap(([name, { parents }]) => parents.map((parent) => ({ name, parent }))),
      ({ parent }) => parent,
    )
    this.#ofApplication = Map.groupBy(
      evidence.topics.flatMap(({ name }) =>
        (streams.get(name)?.groups ?? []).map((id) => ({ name, id })),
      ),
      ({ id }) => id,
    )
  }

  /** Undefined for an ordinary topic. */
  ownerOf(name: string): TopicOwner | undefined {
    return this.#owners.get(name)
  }

  /** Whether only a feature creates and configures the topic. Users do so for dead-letter, priority and audit topics. */
  isManaged(name: string): boolean {
    const role = this.ownerOf(name)?.role
    return this.#mirrors.has(name) || (role !== undefined && !userRoles.includes(role))
  }

  /** The internal topics of a Streams application, in the order of the evidence. */
  applicationTopics(id: string): readonly string[] {
    return (this.#ofApplication.get(id) ?? []).map(({ name }) => name)
  }

  /** The retry topics of a share group, or the internal topics of a Streams application. */
  topicsOfGroup(id: string): readonly string[] {
    return [...this.#owners]
      .flatMap(([name, { role, groups }]) =>
        role !== 'dead-letter' && groups.includes(id) ? name : [],
      )
      .toSorted()
  }

  /** The ID of the Streams application that owns a topic. */
  applicationOf(name: string): string | undefined {
    const { role, groups = [] } = this.ownerOf(name) ?? {}
    return role === 'retry' || role === 'dead-letter' ? undefined : groups[0]
  }

  /** Like `applicationOf`, but returns every ID that the name allows if the evidence lacks the application's group. */
  possibleApplicationsOf(name: string): readonly string[] {
    const id = this.applicationOf(name)
    if (id !== undefined) return [id]
    const { role } = this.ownerOf(name) ?? {}
    return streamsRoles.some((one) => one === role) ? prefixesOf(name, '-').slice(1) : []
  }

  /**
   * Adds the topics without which `names` are incomplete: a queue's retry, dead-letter and priority topics, a dead-letter topic's
   * `.settled` topic, and the other internal topics of a Streams application.
   */
  withCompanions(names: Iterable<string>): ReadonlySet<string> {
    return this.#reach(names, () => [])
  }

  /** The topics whose states are consistent only if they are copied at one instant. Includes `name`. */
  unitOf(name: string): ReadonlySet<string> {
    return this.#reach([name], (one) => this.ownerOf(one)?.parents ?? [])
  }

  /** The companions of `names` that are not among them. */
  missingFrom(names: Iterable<string>): readonly RelatedTopic[] {
    const selected = new Set(names)
    return [...this.withCompanions(selected)]
      .filter((name) => !selected.has(name))
      .toSorted()
      .map((name) => ({ name, description: this.describe(name) }))
  }

  /** Adds the retry and `.settled` topics that serve only `names`, unless they are mirrored or `isKept`. */
  deletedWith(names: Iterable<string>, isKept: (name: string) => boolean): ReadonlySet<string> {
    const deleted = new Set(names)
    for (const parent of deleted)
      for (const { name } of this.#children.get(parent) ?? []) {
        const isOrphan = this.ownerOf(name)?.parents.every((one) => deleted.has(one)) === true
        if (isOrphan && this.isManaged(name) && !this.#mirrors.has(name) && !isKept(name))
          deleted.add(name)
      }
    return deleted
  }

  /** The retry topics whose queue is unknown, as with a custom `retry.topic` when the groups are unknown. */
  unattachedRetryTopics(): readonly string[] {
    return [...this.#owners].flatMap(([name, { role, parents }]) =>
      role === 'retry' && parents.length === 0 ? name : [],
    )
  }

  /** Completes the sentence "NAME is …". */
  describe(name: string): string {
    const owner = this.ownerOf(name)
    if (owner !== undefined) return describeOwner(owner)
    return this.#mirrors.has(name) ? 'a mirror topic' : 'an ordinary topic'
  }

  #reach(names: Iterable<string>, more: (name: string) => readonly string[]): ReadonlySet<string> {
    const reached = new Set(names)
    const applications = new Set<string>()
    for (const name of reached) {
      for (const child of this.#children.get(name) ?? []) reached.add(child.name)
      for (const other of more(name)) reached.add(other)
      const id = this.applicationOf(name)
      if (id === undefined || applications.has(id)) continue
      applications.add(id)
      for (const other of this.applicationTopics(id)) reached.add(other)
    }
    return reached
  }
}

function clusterRoleOf(name: string, { auditTopic }: Evidence): TopicRole | undefined {
  if (isInternalTopic(name)) return 'internal'
  if (name === schemasTopic) return 'schemas'
  if (isConnectorsTopic(name)) return 'connector'
  return name === auditTopic ? 'audit' : undefined
}

function describeOwner({ role, parents, groups: [id] }: TopicOwner): string {
  const ofQueue = parents.length === 0 ? 'a queue' : parents.join(', ')
  const ofApplication = id === undefined ? 'a Streams application' : `Streams application ${id}`
  switch (role) {
    case 'internal':
      return 'an internal topic of the brokers'
    case 'schemas':
      return 'the topic of the schema registry'
    case 'audit':
      return 'the audit log'
    case 'connector':
      return 'the state topic of a PostgreSQL connector'
    case 'retry':
    case 'dead-letter':
    case 'priority':
      return `a ${role} topic of ${ofQueue}`
    case 'settled':
      return `the list of retried and deleted records of ${parents[0] ?? 'a dead-letter topic'}`
    case 'dropped-records':
      return 'the topic of the records that a Streams application has dropped'
    case 'tasks':
      return `the tasks topic of ${ofApplication}`
    case 'changelog':
    case 'repartition':
      return `a ${role} topic of ${ofApplication}`
    case 'subscriptions':
    case 'answers':
      return `a foreign-key join topic of ${ofApplication}`
    default:
      return unreachable(role)
  }
}
