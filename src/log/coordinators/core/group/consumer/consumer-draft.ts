/**
 * The working copy of a consumer group during one decision. Each new record is applied immediately, by the same code
 * that later replays it from the log, so later steps see the effects of earlier ones. After a membership change,
 * `advance` bumps the group epoch, computes the target assignment and reconciles one member.
 */
import {
  type Assignment,
  type AssignorInput,
  type TopicPartitions,
  assignRange,
} from '../../assignor/assignor.ts'
import { assignSticky } from '../../assignor/sticky.ts'
import {
  consumerTarget,
  type ConsumerGroup,
  type ConsumerMember,
  newConsumerGroup,
  replayConsumer,
} from './consumer-group.ts'
import { assertSafeStep, isSameProgress, reconcile, revokeUnsubscribed } from '../reconcile.ts'
import { type MemberProgress, nextGroupEpoch, withAssignmentEpochs } from '../member-progress.ts'
import { type ConsumerRecord, type MemberMetadata } from '../records.ts'
import { areSamePartitions, noPartitions } from '../topic-partitions.ts'
import { type GroupConfig } from '../../../../../config/settings/group-settings.ts'
import { consumerDelayMs } from '../assignment-delay.ts'
import { type GroupSettings } from '../settings.ts'
import { type SubscriptionResolver } from '../subscription-resolver.ts'
import { type GroupsView } from '../view.ts'

/** The server-side assignors. The first is the default when no member names one. */
export const serverAssignors: ReadonlyMap<string, (input: AssignorInput) => Assignment> = new Map([
  ['uniform', assignSticky],
  ['range', assignRange],
])

/** A consumer group together with the records that the decision has produced so far. */
export class ConsumerDraft {
  readonly settings: GroupSettings
  readonly config: GroupConfig
  readonly #topics: SubscriptionResolver
  readonly #timeMs: number
  readonly #records: ConsumerRecord[] = []
  #group: ConsumerGroup
  #needsEpochBump = false
  #hasNewSubscription = false

  constructor(
    group: ConsumerGroup,
    view: Pick<GroupsView, 'topics' | 'timeMs' | 'settings' | 'configOf'>,
  ) {
    this.#group = group
    this.#topics = view.topics
    this.#timeMs = view.timeMs
    this.settings = view.settings
    this.config = view.configOf(group.id)
  }

  /** The group with all of `records` applied. */
  get group(): ConsumerGroup {
    return this.#group
  }

  get records(): readonly ConsumerRecord[] {
    return this.#records
  }

  /** Adds a member or updates its metadata. */
  setMember(memberId: string, metadata: MemberMetadata): void {
    const before = this.#group.members.get(memberId)
    if (before !== undefined && isSameMetadata(before, metadata)) return
    // A new member without a subscription changes no assignment.
    const previous = before ?? { ...metadata, topicNames: [], topicPattern: undefined }
    if (!isSameSubscription(previous, metadata)) this.#needsEpochBump = true
    this.#hasNewSubscription = before !== undefined && !isSameSubscription(before, metadata)
    this.#add({ type: 'member', groupId: this.#group.id, memberId, value: metadata })
  }

  /** Sets a member's current assignment and reconciliation state. */
  setProgress(memberId: string, value: MemberProgress): void {
    this.#add({ type: 'member-progress', groupId: this.#group.id, memberId, value })
  }

  /** Sets a member's target assignment. */
  setTarget(memberId: string, value: TopicPartitions): void {
    this.#add({ type: 'member-target', groupId: this.#group.id, memberId, value })
  }

  /** Sets the group epoch, and makes the existing targets the assignment of that epoch. */
  setEpoch(epoch: number): void {
    const value = { epoch, topicsHash: this.#topics.hashOf(this.#group) }
    this.#add({ type: 'consumer-group', groupId: this.#group.id, value })
    this.#needsEpochBump = false
    this.#recordAssignmentEpoch()
  }

  /** Removes a member, which releases its partitions immediately. */
  removeMember(memberId: string): void {
    const groupId = this.#group.id
    this.#needsEpochBump = true
    this.#add({ type: 'member-progress', groupId, memberId })
    this.#add({ type: 'member-target', groupId, memberId })
    this.#add({ type: 'member', groupId, memberId })
  }

  /** Transfers a static member's subscription, target assignment and partitions to its replacement. */
  replaceMember(before: ConsumerMember, memberId: string): void {
    const target = this.#group.targets.get(before.id)
    const needsEpochBump = this.#needsEpochBump
    this.removeMember(before.id)
    this.setMember(memberId, metadataOf(before))
    this.#needsEpochBump = needsEpochBump
    if (target !== undefined) this.setTarget(memberId, target)
    const { assigned } = before
    const progress = { epoch: 0, previousEpoch: 0, revoking: noPartitions, assigned }
    this.setProgress(memberId, { ...progress, state: 'stable' })
  }

  /**
   * Bumps the group epoch if the members, subscriptions or topics changed. The next heartbeat computes the new target
   * assignment.
   */
  maybeBumpEpoch(): void {
    const topicsHash = this.#topics.hashOf(this.#group)
    if (!this.#needsEpochBump && topicsHash === this.#group.topicsHash) return
    const value = { epoch: nextGroupEpoch(this.#group.epoch), topicsHash }
    this.#add({ type: 'consumer-group', groupId: this.#group.id, value })
    this.#needsEpochBump = false
    // An empty group needs no assignment. Its offset retention period starts now.
    if (this.#group.members.size === 0)
      this.#recordAssignmentEpoch(Math.max(1, this.#group.assignmentEpoch))
  }

  /** Bumps the group epoch and computes the target assignment if needed, then reconciles the member by one step. */
  advance(memberId: string, owned: TopicPartitions | undefined): void {
    if (this.#group.epoch === 0 && !this.#needsEpochBump) this.setEpoch(1)
    this.maybeBumpEpoch()
    const isPending = this.#group.assignmentEpoch < this.#group.epoch
    if (isPending && consumerDelayMs(this.#group, this.config, this.#timeMs) === 0) this.#assign()
    const member = this.#group.members.get(memberId)
    if (member === undefined) return
    const goal = consumerTarget(this.#group, member)
    const next = reconcile(goal, member, owned)
    const progress = this.#hasNewSubscription
      ? revokeUnsubscribed(next, this.#topics.idsOf(member))
      : next
    if (progress !== member && !isSameProgress(progress, member)) {
      assertSafeStep(goal, { before: member, after: progress }, owned)
      this.setProgress(memberId, withAssignmentEpochs(member, progress))
    }
  }

  #assign(): void {
    const { targets, members } = this.#group
    const assign = serverAssignors.get(preferredAssignor(members.values())) ?? assignSticky
    const assignment = assign({
      topics: this.#topics.partitionCounts(this.#group),
      members: [...members.values()].map((member) => ({
        id: member.id,
        instanceId: member.instanceId,
        topics: this.#topics.idsOf(member),
        owned: targets.get(member.id) ?? noPartitions,
      })),
    })
    for (const [memberId, value] of assignment) {
      const before = targets.get(memberId)
      if (before !== undefined && areSamePartitions(before, value)) continue
      this.setTarget(memberId, value)
    }
    this.#recordAssignmentEpoch()
  }

  #recordAssignmentEpoch(epoch = this.#group.epoch): void {
    const value = { epoch, assignedAtMs: this.#timeMs }
    this.#add({ type: 'target', groupId: this.#group.id, value })
  }

  #add(record: ConsumerRecord): void {
    this.#records.push(record)
    this.#group = replayConsumer(this.#group, record) ?? newConsumerGroup(this.#group.id)
  }
}

/** Returns the assignor that the most members request. */
export function preferredAssignor(members: Iterable<MemberMetadata>): string {
  const votes = new Map<string, number>()
  for (const { assignor } of members) {
    if (assignor !== undefined) votes.set(assignor, (votes.get(assignor) ?? 0) + 1)
  }
  let preferred = { name: 'uniform', count: 0 }
  for (const name of serverAssignors.keys()) {
    const count = votes.get(name) ?? 0
    if (count > preferred.count) preferred = { name, count }
  }
  return preferred.name
}

/** Extracts a member's metadata, without its reconciliation state. */
function metadataOf(member: ConsumerMember): MemberMetadata {
  const { instanceId, rackId, clientId, host, topicNames, topicPattern, principal } = member
  const { rebalanceTimeoutMs, assignor, classic } = member
  const subscription = { topicNames, topicPattern, principal, assignor }
  return { instanceId, rackId, clientId, host, ...subscription, rebalanceTimeoutMs, classic }
}

function isSameSubscription(left: MemberMetadata, right: MemberMetadata): boolean {
  const names = new Set(left.topicNames)
  return (
    left.topicPattern === right.topicPattern &&
    left.principal === right.principal &&
    left.assignor === right.assignor &&
    names.size === new Set(right.topicNames).size &&
    right.topicNames.every((name) => names.has(name))
  )
}

function isSameMetadata(left: MemberMetadata, right: MemberMetadata): boolean {
  return (
    isSameSubscription(left, right) &&
    left.instanceId === right.instanceId &&
    left.rackId === right.rackId &&
    left.clientId === right.clientId &&
    left.host === right.host &&
    left.rebalanceTimeoutMs === right.rebalanceTimeoutMs &&
    left.classic === right.classic
  )
}
