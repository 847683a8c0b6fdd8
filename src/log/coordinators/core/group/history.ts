/**
 * Describes a change to a group in words, for `sluice why group`: which members joined or left, and which partitions
 * moved.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { counted } from '../../../../base/counted.ts'
import { decodeVersioned } from '../../../../protocol/kafka/core/versioned.ts'
import { consumerAssignment } from '../../../../protocol/kafka/core/schemas/consumer-protocol.ts'
import { type Group } from './group-state-machine.ts'
import { type StoredClassicMember } from './records.ts'
import { type AssignmentLabels, type GroupsView } from './view.ts'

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
export interface GroupChangeContext extends Pick<GroupsView, 'topics' | 'rulesOf'> {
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
  readonly partitions: AssignmentLabels
}

type MemberSummaries = ReadonlyMap<string, MemberSummary>

/** Lists the changes between two states of a group. Returns immediately if they are the same object. */
export function changesBetween(
  before: Group | undefined,
  after: Group | undefined,
  context: GroupChangeContext,
): readonly GroupChange[] {
  if (before === after) return []
  const { removalReason, rulesOf } = context
  const previous = membersOf(before, context)
  const current = membersOf(after, context)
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
  if (after === undefined || after.type === 'classic')
    return [...changes, ...moves(previous, current, 'reads')]
  const rules = rulesOf(after)
  if (before?.type === after.type)
    for (const what of rules.causesBetween?.(before, after) ?? [])
      changes.push({ type: 'cause', what })
  return [...changes, ...moves(previous, current, rules.labelVerb)]
}

function moves(
  previous: MemberSummaries,
  current: MemberSummaries,
  verb: string,
): readonly GroupChange[] {
  const changes: GroupChange[] = []
  for (const [id, { name, partitions }] of current) {
    const had: AssignmentLabels = previous.get(id)?.partitions ?? new Map()
    const gained = new Map([...partitions].filter(([label]) => !had.has(label)))
    const lost = new Map([...had].filter(([label]) => !partitions.has(label)))
    if (lost.size > 0) changes.push(move(`${name} released`, lost))
    if (gained.size > 0) changes.push(move(`${name} ${verb}`, gained))
  }
  return changes
}

function move(prefix: string, moved: AssignmentLabels): GroupChange {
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

function membersOf(
  group: Group | undefined,
  { topics, rulesOf }: GroupChangeContext,
): MemberSummaries {
  if (group === undefined) return new Map()
  if (group.type === 'classic')
    return new Map(group.members.map((member) => [member.memberId, summarizeClassicMember(member)]))
  const rules = rulesOf(group)
  const summaries = new Map<string, MemberSummary>()
  for (const member of group.members.values()) {
    const { id, clientId, host } = member
    summaries.set(id, {
      name: memberName(id, clientId),
      host,
      partitions: rules.labelsOf(member, topics),
    })
  }
  return summaries
}

/** Assignments in a classic group are opaque bytes. Only those in the consumer protocol can be decoded. */
function summarizeClassicMember({
  memberId,
  clientId,
  host,
  assignment,
}: StoredClassicMember): MemberSummary {
  const name = memberName(memberId, clientId)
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
export function memberName(memberId: string, clientId: string): string {
  const suffix = memberId.startsWith(`${clientId}-`)
    ? memberId.slice(clientId.length + 1)
    : memberId
  return `${clientId === '' ? 'member' : clientId} ${suffix.slice(0, 8)}`
}

const listedCountMax = 12

/** Joins the first labels, and counts the rest. */
export function listed(partitions: Iterable<string>): string {
  const all = [...partitions]
  if (all.length <= listedCountMax) return all.join(', ')
  return `${all.slice(0, listedCountMax).join(', ')} and ${all.length - listedCountMax} more`
}

/** The topics that `listed` names for an assignment. */
function listedTopics(assignment: AssignmentLabels): readonly string[] {
  const topics = [...assignment.values()].slice(0, listedCountMax)
  return [...new Set(topics.filter((topic) => topic !== undefined))]
}
