/**
 * Describes a change to a group in words, for `sluice why group`: which members joined or left, and which partitions
 * moved.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { counted } from '../../../../base/counted.ts'
import { decodeVersioned } from '../../../../protocol/kafka/core/versioned.ts'
import { consumerAssignment } from '../../../../protocol/kafka/core/schemas/consumer-protocol.ts'
import { type ConsumerMember } from './consumer/consumer-group.ts'
import { type Group } from './group-state-machine.ts'
import { type StoredClassicMember } from './records.ts'
import { type StreamsMember } from '../../../../features/streams/core/coordinator/streams-group.ts'
import { taskName, tasksIn, roleKey } from '../../../../features/streams/core/coordinator/tasks.ts'
import { noPartitions } from './topic-partitions.ts'
import { type SubscriptionResolver } from './subscription-resolver.ts'

/** One event in a group's history, without its timestamp. */
export interface GroupChange {
  /** A `cause` can trigger a rebalance. A `move` is a resulting change of assignment. */
  readonly type: 'cause' | 'move'
  readonly what: string
  readonly why?: string
  /** Set if `what` may name topics. */
  readonly redacted?: RedactedEvent
}

/** The text of an event for a caller who may not describe all of `topics`. */
export interface RedactedEvent {
  readonly topics: readonly string[]
  readonly what: string
  readonly why?: string
}

/** What `changesBetween` needs besides the two states of the group. */
export interface GroupChangeContext {
  readonly topics: SubscriptionResolver
  /** Returns the reason that a member was removed, if it is known. */
  readonly removalReason: (memberId: string) => string | undefined
}

/**
 * The default reason for a classic member. A voluntary leave has a reason from `removalReason`, so any other removal is
 * a timeout.
 */
const classicTimeoutReason =
  'its session timed out, or it did not rejoin within the rebalance timeout'

interface MemberSummary {
  readonly name: string
  readonly host: string
  readonly partitions: Assignment
}

/**
 * What a member consumes, with the topic that each label names. A label is a partition (`orders-0`), a task (`0_3` or
 * `a standby of 0_3`, without a topic), or a topic of a share group.
 */
type Assignment = ReadonlyMap<string, string | undefined>

type MemberSummaries = ReadonlyMap<string, MemberSummary>

/** Lists the changes between two states of a group. Returns immediately if they are the same object. */
export function changesBetween(
  before: Group | undefined,
  after: Group | undefined,
  { topics, removalReason }: GroupChangeContext,
): readonly GroupChange[] {
  if (before === after) return []
  const previous = membersOf(before, topics)
  const current = membersOf(after, topics)
  const changes: GroupChange[] = []
  for (const [id, { name, partitions }] of previous) {
    if (current.has(id)) continue
    const why = removalReason(id) ?? (before?.type === 'classic' ? classicTimeoutReason : undefined)
    const held = partitions.size === 0 ? '' : ` (${listed(partitions.keys())})`
    const what = `${name}${held} is no longer a member`
    const reason = why === undefined ? {} : { why }
    const redacted = {
      topics: listedTopics(partitions),
      what: `${name} is no longer a member`,
      ...reason,
    }
    changes.push({ type: 'cause', what, ...reason, redacted })
  }
  for (const [id, { name, host }] of current)
    if (!previous.has(id)) changes.push({ type: 'cause', what: `${name} joined from ${host}` })
  if (haveTopicsChanged(before, after))
    changes.push({ type: 'cause', what: 'the partitions of its subscribed topics changed' })
  changes.push(...caughtUp(before, after))
  return [...changes, ...moves(previous, current, after?.type === 'streams' ? 'has' : 'reads')]
}

/** Reports the members of a streams group whose warm-up tasks have become active in the target assignment. */
function caughtUp(before: Group | undefined, after: Group | undefined): readonly GroupChange[] {
  if (before?.type !== 'streams' || after?.type !== 'streams') return []
  if (before.targets === after.targets) return []
  return Array.from(after.members.values()).flatMap(({ id, clientId }) => {
    const target = after.targets.get(id) ?? noPartitions
    const tasks = [...tasksIn(before.targets.get(id) ?? noPartitions)].filter(
      ({ role, subtopologyId, partition }) =>
        role === 'warmup' &&
        target.get(roleKey('active', subtopologyId))?.includes(partition) === true,
    )
    if (tasks.length === 0) return []
    const what = `${nameOf(id, clientId)} has caught up with the state stores of ${listed(tasks.map(taskName))}`
    return [{ type: 'cause', what }]
  })
}

function moves(
  previous: MemberSummaries,
  current: MemberSummaries,
  verb: 'has' | 'reads',
): readonly GroupChange[] {
  const changes: GroupChange[] = []
  for (const [id, { name, partitions }] of current) {
    const had: Assignment = previous.get(id)?.partitions ?? new Map()
    const gained = new Map([...partitions].filter(([label]) => !had.has(label)))
    const lost = new Map([...had].filter(([label]) => !partitions.has(label)))
    if (lost.size > 0) changes.push(move(`${name} released`, lost))
    if (gained.size > 0) changes.push(move(`${name} ${verb}`, gained))
  }
  return changes
}

function move(prefix: string, moved: Assignment): GroupChange {
  const isTopics = [...moved].every(([label, topic]) => label === topic)
  const count = counted(moved.size, isTopics ? 'topic' : 'partition')
  const redacted = { topics: listedTopics(moved), what: `${prefix} ${count}` }
  return { type: 'move', what: `${prefix} ${listed(moved.keys())}`, redacted }
}

/** Whether the subscribed topics changed. Always false for a classic group, whose members detect this themselves. */
function haveTopicsChanged(before: Group | undefined, after: Group | undefined): boolean {
  if (before === undefined || before.type === 'classic' || before.type !== after?.type) return false
  return before.topicsHash !== after.topicsHash && before.members.size === after.members.size
}

function membersOf(group: Group | undefined, topics: SubscriptionResolver): MemberSummaries {
  if (group === undefined) return new Map()
  if (group.type === 'classic')
    return new Map(group.members.map((member) => [member.memberId, summarizeClassicMember(member)]))
  if (group.type === 'share') {
    const summaries = Array.from(group.members.values(), ({ id, clientId, host, topicNames }) => {
      const partitions = new Map(Array.from(topicNames, (topic) => [topic, topic]))
      return [id, { name: nameOf(id, clientId), host, partitions }] as const
    })
    return new Map(summaries)
  }
  if (group.type === 'streams')
    return new Map(
      Array.from(group.members.values(), (member) => [member.id, summarizeStreamsMember(member)]),
    )
  return new Map(
    Array.from(group.members.values(), (member) => [
      member.id,
      summarizeConsumerMember(member, topics),
    ]),
  )
}

function summarizeStreamsMember({ id, clientId, host, assigned }: StreamsMember): MemberSummary {
  const tasks = Array.from(tasksIn(assigned), (task) =>
    task.role === 'active' ? taskName(task) : `a standby of ${taskName(task)}`,
  )
  return {
    name: nameOf(id, clientId),
    host,
    partitions: new Map(tasks.sort().map((task) => [task, undefined])),
  }
}

function summarizeConsumerMember(
  { id, clientId, host, assigned }: ConsumerMember,
  topics: SubscriptionResolver,
): MemberSummary {
  const partitions = new Map<string, string | undefined>()
  for (const [topicId, indexes] of assigned) {
    const topic = topics.byId(topicId)?.name
    for (const index of indexes) partitions.set(`${topic ?? topicId}-${index}`, topic)
  }
  return { name: nameOf(id, clientId), host, partitions }
}

/** Assignments in a classic group are opaque bytes. Only those in the consumer protocol can be decoded. */
function summarizeClassicMember({
  memberId,
  clientId,
  host,
  assignment,
}: StoredClassicMember): MemberSummary {
  const name = nameOf(memberId, clientId)
  try {
    const { assignedPartitions } = decodeVersioned(consumerAssignment, assignment)
    const partitions = assignedPartitions.flatMap(({ topic, partitions: indexes }) =>
      indexes.map((index) => [`${topic}-${index}`, topic] as const),
    )
    return { name, host, partitions: new Map(partitions) }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return { name, host, partitions: new Map() }
  }
}

/** The client ID and a prefix of the member ID, which distinguishes members with the same client ID. */
function nameOf(memberId: string, clientId: string): string {
  const suffix = memberId.startsWith(`${clientId}-`)
    ? memberId.slice(clientId.length + 1)
    : memberId
  return `${clientId === '' ? 'member' : clientId} ${suffix.slice(0, 8)}`
}

const listedCountMax = 12

function listed(partitions: Iterable<string>): string {
  const all = [...partitions]
  if (all.length <= listedCountMax) return all.join(', ')
  return `${all.slice(0, listedCountMax).join(', ')} and ${all.length - listedCountMax} more`
}

/** The topics that `listed` names for an assignment. */
function listedTopics(assignment: Assignment): readonly string[] {
  const topics = [...assignment.values()].slice(0, listedCountMax)
  return [...new Set(topics.filter((topic) => topic !== undefined))]
}
