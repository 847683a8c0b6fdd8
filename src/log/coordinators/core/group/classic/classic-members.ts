/**
 * The membership of a classic group: adding, replacing and removing members, electing the leader, selecting the
 * protocol, and validating member IDs. `classic-group.ts` drives the rebalance phases.
 */
import { equalBytes } from '../../../../../base/bytes.ts'
import {
  type ClassicProtocol,
  type JoinGroupRequest,
  type JoinGroupResponse,
} from '../../../../../protocol/core/api/classic-groups.ts'
import { reject, type Rejection } from '../../../../../protocol/core/api/error-code.ts'
import { type StoredClassicMember } from '../records.ts'

/** Member IDs that were issued but not used yet (KIP-394). A client whose ID was evicted requests another. */
const pendingCountMax = 10_000

/** Identifies a delayed request. The coordinator maps the ticket back to the request. */
export type Ticket = number

export interface ClassicMember {
  readonly id: string
  readonly instanceId: string | undefined
  readonly clientId: string
  readonly host: string
  /** Undefined until the member has sent JoinGroup to this coordinator. */
  principal?: string | undefined
  protocols: readonly ClassicProtocol[]
  sessionTimeoutMs: number
  rebalanceTimeoutMs: number
  assignment: Uint8Array
  /** The session does not expire while the member has a delayed request. */
  sessionExpiresAtMs: number
  /** The member's delayed JoinGroup request. */
  join: Ticket | undefined
  /** The member's delayed SyncGroup request. */
  sync: Ticket | undefined
  /** Whether the member has sent SyncGroup in this generation. */
  hasSynced: boolean
}

/** A JoinGroup request, the client that sent it, and the ticket for its response. */
export interface JoinContext {
  readonly request: JoinGroupRequest
  readonly clientId: string
  readonly host: string
  readonly principal?: string
  /** Set if the client is not authorized to read some of the topics in its subscription. */
  readonly denial?: Rejection | undefined
  readonly ticket: Ticket
}

/** Creates a member from its JoinGroup request. */
export function newMember(id: string, joining: JoinContext): ClassicMember {
  const { request, clientId, host, principal, ticket } = joining
  const { instanceId, protocols, sessionTimeoutMs, rebalanceTimeoutMs } = request
  const initialState = { join: ticket, sync: undefined, hasSynced: false, sessionExpiresAtMs: 0 }
  const fromRequest = {
    protocols,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    assignment: new Uint8Array(),
  }
  return { id, instanceId, clientId, host, principal, ...fromRequest, ...initialState }
}

export class ClassicMembers {
  readonly #groupId: string
  readonly #byId = new Map<string, ClassicMember>()
  /**
   * Member IDs that were issued but not yet used to join (KIP-394), with the time until which a rebalance waits for
   * each.
   */
  readonly #pendingMemberIds = new Map<string, number>()
  #leaderId: string | undefined

  constructor(groupId: string) {
    this.#groupId = groupId
  }

  /** The leader is the first member that joined, or its successor. */
  get leaderId(): string | undefined {
    return this.#leaderId
  }

  get size(): number {
    return this.#byId.size
  }

  /** Returns all members in the order in which they joined. */
  all(): readonly ClassicMember[] {
    return [...this.#byId.values()]
  }

  get(memberId: string): ClassicMember | undefined {
    return this.#byId.get(memberId)
  }

  /** Returns the static member with this instance ID. */
  staticMember(instanceId: string | undefined): ClassicMember | undefined {
    if (instanceId === undefined) return undefined
    return this.all().find((member) => member.instanceId === instanceId)
  }

  /** Restores the persisted members. Each gets a full session timeout to contact this coordinator. */
  restore(
    members: readonly StoredClassicMember[],
    chosen: { readonly protocol: string; readonly leaderId: string | undefined },
    nowMs: number,
  ): void {
    for (const { memberId: id, metadata, ...member } of members) {
      this.#byId.set(id, {
        id,
        ...member,
        instanceId: member.instanceId,
        protocols: [{ name: chosen.protocol, metadata }],
        sessionExpiresAtMs: nowMs + member.sessionTimeoutMs,
        join: undefined,
        sync: undefined,
        hasSynced: true,
      })
    }
    this.#leaderId = chosen.leaderId
  }

  /** Records an issued member ID. A rebalance waits for the client to join with it, until `untilMs` at the latest. */
  addPendingMember(memberId: string, untilMs: number): void {
    this.#pendingMemberIds.set(memberId, untilMs)
    if (this.#pendingMemberIds.size <= pendingCountMax) return
    const [oldest = ''] = this.#pendingMemberIds.keys()
    this.#pendingMemberIds.delete(oldest)
  }

  /** Removes a pending member ID. Returns false if the ID was not pending. */
  removePendingMember(memberId: string): boolean {
    return this.#pendingMemberIds.delete(memberId)
  }

  /** Adds a member. The first member becomes the leader. */
  add(member: ClassicMember): void {
    this.#pendingMemberIds.delete(member.id)
    this.#byId.set(member.id, member)
    this.#leaderId ??= member.id
  }

  /** Replaces a static member that rejoined with a new member ID. It keeps its assignment and its leadership. */
  replace(holder: ClassicMember, member: ClassicMember): void {
    this.#byId.delete(holder.id)
    this.#byId.set(member.id, member)
    member.assignment = holder.assignment
    if (this.#leaderId === holder.id) this.#leaderId = member.id
  }

  /** Removes a member. If it was the leader, the oldest remaining member becomes the leader. */
  remove(memberId: string): void {
    this.#byId.delete(memberId)
    if (this.#leaderId === memberId) this.#leaderId = this.all()[0]?.id
  }

  /**
   * Elects the leader of the new generation: the current leader if it has rejoined, otherwise the first member that
   * has.
   */
  electLeader(): void {
    const leader = this.get(this.#leaderId ?? '')
    if (leader?.join === undefined)
      this.#leaderId = this.all().find(({ join }) => join !== undefined)?.id
  }

  /** Whether every member has rejoined and no member ID is pending. */
  haveAllJoined(): boolean {
    return this.#pendingMemberIds.size === 0 && this.all().every(({ join }) => join !== undefined)
  }

  /** The largest rebalance timeout among the members. */
  rebalanceTimeoutMs(): number {
    return Math.max(0, ...this.all().map((member) => member.rebalanceTimeoutMs))
  }

  /** The earliest time at which a session or a pending member ID expires. */
  wakeAtMs(): number {
    const sessions = this.all().map((member) =>
      isWaiting(member) ? Infinity : member.sessionExpiresAtMs,
    )
    // Avoid `Math.min(...)`: a client that keeps rejoining can leave more pending member IDs than fit in an argument
    // list.
    return [...this.#pendingMemberIds.values(), ...sessions].reduce(
      (min, ms) => Math.min(min, ms),
      Infinity,
    )
  }

  /** Drops expired pending member IDs, and returns the members whose sessions have expired. */
  collectExpired(nowMs: number): readonly ClassicMember[] {
    for (const [id, untilMs] of this.#pendingMemberIds) {
      if (untilMs <= nowMs) this.#pendingMemberIds.delete(id)
    }
    return this.all().filter((member) => !isWaiting(member) && member.sessionExpiresAtMs <= nowMs)
  }

  /** Rejects a caller that is not a member, or whose instance ID now belongs to another member. */
  validateMember(claim: {
    readonly memberId: string
    readonly instanceId?: string | undefined
  }): Rejection | undefined {
    const { memberId, instanceId } = claim
    const holder = this.staticMember(instanceId)
    if (holder !== undefined && holder.id !== memberId) return fencedInstanceId(memberId, holder)
    const isKnown = this.#byId.has(memberId) && (instanceId === undefined || holder !== undefined)
    if (isKnown) return undefined
    const message = `Group ${this.#groupId} has no member ${memberId}. Rejoin the group.`
    return reject('UNKNOWN_MEMBER_ID', message)
  }

  /** Rejects a JoinGroup request with an unknown member ID, or without a protocol that all other members support. */
  validateJoin(request: JoinGroupRequest, protocolType: string): Rejection | undefined {
    const { memberId, protocols } = request
    const isNew = memberId === '' || this.#pendingMemberIds.has(memberId)
    const memberError = isNew ? undefined : this.validateMember(request)
    if (memberError !== undefined) return memberError
    const others = this.#othersThan(request)
    const common = commonProtocols(others)
    const isCompatible =
      others.length === 0 ||
      (request.protocolType === protocolType && protocols.some(({ name }) => common.has(name)))
    if (isCompatible && request.protocolType !== '' && protocols.length > 0) return undefined
    const groupProtocols = `${protocolType} (${[...common].join(', ')})`
    const memberProtocols = `${request.protocolType} (${protocols.map(({ name }) => name).join(', ')})`
    return reject(
      'INCONSISTENT_GROUP_PROTOCOL',
      `Group ${this.#groupId} uses the protocol ${groupProtocols}, but the joining member uses ${memberProtocols}.`,
    )
  }

  /**
   * Rejects a member that may not read one of its topics if the group has members of another principal, because it
   * could withhold partitions from them. If all members share its principal, it joins and gets the authorization error
   * on fetch, as in Kafka, so that it can still consume its other topics.
   */
  rejectUnauthorized({ request, principal, denial }: JoinContext): Rejection | undefined {
    if (denial === undefined) return undefined
    return this.#othersThan(request).some((other) => other.principal !== principal)
      ? denial
      : undefined
  }

  #othersThan(request: JoinGroupRequest): readonly ClassicMember[] {
    return this.all().filter(({ id, instanceId }) => {
      return (
        id !== request.memberId && (instanceId === undefined || instanceId !== request.instanceId)
      )
    })
  }
}

/** The error for a static member that another instance has replaced. */
export function fencedInstanceId(memberId: string, holder: ClassicMember): Rejection {
  const message = `Member ${memberId} is fenced: instance ID ${holder.instanceId ?? ''} now belongs to member ${holder.id}.`
  return reject('FENCED_INSTANCE_ID', message)
}

/** Whether the member has a delayed request. Such a member need not send heartbeats. */
function isWaiting({ join, sync }: ClassicMember): boolean {
  return join !== undefined || sync !== undefined
}

/** Returns the member's metadata for a protocol, or for its first protocol if it does not support that one. */
export function metadataFor(
  { protocols }: Pick<ClassicMember, 'protocols'>,
  protocol: string | undefined,
): Uint8Array {
  const known = protocols.find(({ name }) => name === protocol) ?? protocols[0]
  return known?.metadata ?? new Uint8Array()
}

function commonProtocols(
  members: readonly Pick<ClassicMember, 'protocols'>[],
): ReadonlySet<string> {
  const [first, ...others] = members.map(({ protocols }) => protocols.map(({ name }) => name))
  return new Set(first?.filter((name) => others.every((names) => names.includes(name))))
}

/** Selects the protocol with the most votes. Each member votes for its first protocol that all members support. */
export function chooseProtocol(
  members: readonly Pick<ClassicMember, 'protocols'>[],
): string | undefined {
  const candidates = commonProtocols(members)
  const votes = new Map<string, number>()
  for (const { protocols } of members) {
    const vote = protocols.find(({ name }) => candidates.has(name))?.name
    if (vote !== undefined) votes.set(vote, (votes.get(vote) ?? 0) + 1)
  }
  let chosen: string | undefined
  for (const [name, count] of votes) {
    if (chosen === undefined || count > (votes.get(chosen) ?? 0)) chosen = name
  }
  return chosen
}

/** The response to a first JoinGroup request, which tells the client to rejoin with this member ID (KIP-394). */
export function memberIdRequired(memberId: string): JoinGroupResponse {
  const error = {
    code: 'MEMBER_ID_REQUIRED',
    message: 'Rejoin with the member ID in this response.',
  } as const
  const emptyFields = { generation: -1, protocolType: '', protocol: '', leaderId: '', members: [] }
  return { memberId, error, ...emptyFields, isAssignmentSkipped: false }
}

export function areSameProtocols(
  left: readonly ClassicProtocol[],
  right: readonly ClassicProtocol[],
): boolean {
  return (
    left.length === right.length &&
    left.every(({ name, metadata }, index) => {
      const other = right[index]
      return other?.name === name && equalBytes(metadata, other.metadata)
    })
  )
}
