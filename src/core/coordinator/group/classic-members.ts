/**
 * The members of a classic group: adds, replaces and removes them, elects the leader, lets them vote for a
 * protocol, and refuses strangers. `classic-group.ts` takes the group from phase to phase.
 */
import {
  type ClassicProtocol,
  type JoinGroupRequest,
  type JoinGroupResponse,
} from '../../api/classic-groups.ts'
import { refuse, type Refusal } from '../../api/error-code.ts'
import { type StoredClassicMember } from './records.ts'

/** Stands for a request that waits for its answer; the coordinator knows which request it is. */
export type Ticket = number

/** A member of a classic group. */
export interface ClassicMember {
  readonly id: string
  readonly instanceId: string | undefined
  readonly clientId: string
  readonly host: string
  /** Unknown for a member that has not joined at this coordinator yet. */
  principal?: string | undefined
  protocols: readonly ClassicProtocol[]
  sessionTimeoutMs: number
  rebalanceTimeoutMs: number
  assignment: Uint8Array
  /** When its session ends. While a request of it waits, the session does not end. */
  aliveUntilMs: number
  /** Its JoinGroup request, while that waits. */
  join: Ticket | undefined
  /** Its SyncGroup request, while that waits. */
  sync: Ticket | undefined
  /** True once it has asked for its assignment in this generation. */
  hasSynced: boolean
}

/** A JoinGroup request, the client that sent it, and the ticket for the answer. */
export interface Joining {
  readonly request: JoinGroupRequest
  readonly clientId: string
  readonly host: string
  readonly principal?: string
  /** Says which of the topics that it names it may not read. */
  readonly lack?: Refusal | undefined
  readonly ticket: Ticket
}

/** A member that joins. */
export function newMember(id: string, joining: Joining): ClassicMember {
  const { request, clientId, host, principal, ticket } = joining
  const { instanceId, protocols, sessionTimeoutMs, rebalanceTimeoutMs } = request
  const waits = { join: ticket, sync: undefined, hasSynced: false, aliveUntilMs: 0 }
  const said = { protocols, sessionTimeoutMs, rebalanceTimeoutMs, assignment: new Uint8Array() }
  return { id, instanceId, clientId, host, principal, ...said, ...waits }
}

export class ClassicMembers {
  readonly #groupId: string
  readonly #byId = new Map<string, ClassicMember>()
  /**
   * Ids that were given to clients which have not joined with them yet, and until when a rebalance waits for
   * them.
   */
  readonly #promisedIds = new Map<string, number>()
  #leaderId: string | undefined

  constructor(groupId: string) {
    this.#groupId = groupId
  }

  /** Id of the leader: the first member that joined, or the one that took over from it. */
  get leaderId(): string | undefined {
    return this.#leaderId
  }

  get size(): number {
    return this.#byId.size
  }

  /** All members, in the order in which they joined. */
  all(): readonly ClassicMember[] {
    return [...this.#byId.values()]
  }

  get(memberId: string): ClassicMember | undefined {
    return this.#byId.get(memberId)
  }

  /** The member with an instance id. */
  holderOf(instanceId: string | undefined): ClassicMember | undefined {
    if (instanceId === undefined) return undefined
    return this.all().find((member) => member.instanceId === instanceId)
  }

  /** Adds the members that the log has. Each has a whole session to report to this coordinator. */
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
        aliveUntilMs: nowMs + member.sessionTimeoutMs,
        join: undefined,
        sync: undefined,
        hasSynced: true,
      })
    }
    this.#leaderId = chosen.leaderId
  }

  /** Notes an id that a client was given: a rebalance waits until it joins with that id, at most until `untilMs`. */
  promise(memberId: string, untilMs: number): void {
    this.#promisedIds.set(memberId, untilMs)
  }

  /** Forgets a promised id; false when it was none. */
  unpromise(memberId: string): boolean {
    return this.#promisedIds.delete(memberId)
  }

  /** Adds a member; the first one leads. */
  add(member: ClassicMember): void {
    this.#promisedIds.delete(member.id)
    this.#byId.set(member.id, member)
    this.#leaderId ??= member.id
  }

  /** Puts a static member that came back under a new id in its old place. */
  replace(holder: ClassicMember, member: ClassicMember): void {
    this.#byId.delete(holder.id)
    this.#byId.set(member.id, member)
    member.assignment = holder.assignment
    if (this.#leaderId === holder.id) this.#leaderId = member.id
  }

  /** Removes a member; if it led, the next one leads. */
  remove(memberId: string): void {
    this.#byId.delete(memberId)
    if (this.#leaderId === memberId) this.#leaderId = this.all()[0]?.id
  }

  /**
   * Chooses the leader of the generation that begins: the present one if it joined again, else the first
   * member that did.
   */
  electLeader(): void {
    const leader = this.get(this.#leaderId ?? '')
    if (leader?.join === undefined)
      this.#leaderId = this.all().find(({ join }) => join !== undefined)?.id
  }

  /** True when no member, and no client that was given an id, has still to join. */
  haveAllJoined(): boolean {
    return this.#promisedIds.size === 0 && this.all().every(({ join }) => join !== undefined)
  }

  /** The longest time that one of the members may take to join again. */
  rebalanceTimeoutMs(): number {
    return Math.max(0, ...this.all().map((member) => member.rebalanceTimeoutMs))
  }

  /** When the first session, or the wait for the first promised id, ends. */
  wakeAtMs(): number {
    const sessions = this.all().map((member) =>
      isWaiting(member) ? Infinity : member.aliveUntilMs,
    )
    // Pending member IDs are too many to pass as arguments when a client joins again and again.
    return [...this.#promisedIds.values(), ...sessions].reduce(
      (min, ms) => Math.min(min, ms),
      Infinity,
    )
  }

  /** Forgets promised ids whose time is up, and returns the members whose sessions have ended. */
  silent(nowMs: number): readonly ClassicMember[] {
    for (const [id, untilMs] of this.#promisedIds) {
      if (untilMs <= nowMs) this.#promisedIds.delete(id)
    }
    return this.all().filter((member) => !isWaiting(member) && member.aliveUntilMs <= nowMs)
  }

  /** Refuses a caller that is not in the group (any more), or that lost its instance id to another member. */
  refuseStranger(claim: {
    readonly memberId: string
    readonly instanceId?: string | undefined
  }): Refusal | undefined {
    const { memberId, instanceId } = claim
    const holder = this.holderOf(instanceId)
    if (holder !== undefined && holder.id !== memberId) return fenced(memberId, holder)
    const isKnown = this.#byId.has(memberId) && (instanceId === undefined || holder !== undefined)
    if (isKnown) return undefined
    const message = `Group ${this.#groupId} has no member ${memberId}. Rejoin the group.`
    return refuse('UNKNOWN_MEMBER_ID', message)
  }

  /**
   * Refuses a request to join with an id that the group does not know, or without a protocol that all others
   * support.
   */
  refuseJoin(request: JoinGroupRequest, protocolType: string): Refusal | undefined {
    const { memberId, protocols } = request
    const isNew = memberId === '' || this.#promisedIds.has(memberId)
    const stranger = isNew ? undefined : this.refuseStranger(request)
    if (stranger !== undefined) return stranger
    const others = this.#othersThan(request)
    const common = commonProtocols(others)
    const isUnderstood =
      others.length === 0 ||
      (request.protocolType === protocolType && protocols.some(({ name }) => common.has(name)))
    if (isUnderstood && request.protocolType !== '' && protocols.length > 0) return undefined
    const ours = `${protocolType} (${[...common].join(', ')})`
    const theirs = `${request.protocolType} (${protocols.map(({ name }) => name).join(', ')})`
    return refuse(
      'INCONSISTENT_GROUP_PROTOCOL',
      `Group ${this.#groupId} uses the protocol ${ours}, but the joining member uses ${theirs}.`,
    )
  }

  /**
   * Refuses a member that may not read one of its topics, where it could keep partitions from members of another principal. Among its
   * equals it joins and hears of the lack when it fetches, as in Kafka: it goes on reading its other topics then.
   */
  refuseLack({ request, principal, lack }: Joining): Refusal | undefined {
    if (lack === undefined) return undefined
    return this.#othersThan(request).some((other) => other.principal !== principal)
      ? lack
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

/** The refusal of a static member whose place another took. */
export function fenced(memberId: string, holder: ClassicMember): Refusal {
  const message = `Member ${memberId} is fenced: instance ID ${holder.instanceId ?? ''} now belongs to member ${holder.id}.`
  return refuse('FENCED_INSTANCE_ID', message)
}

/** Whether a request of the member waits: then it need not send heartbeats. */
function isWaiting({ join, sync }: ClassicMember): boolean {
  return join !== undefined || sync !== undefined
}

/** The metadata that a member sent for a protocol; for its first one if it does not have that protocol. */
export function metadataUnder(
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

/** The protocol with the most votes: each member votes for its first one that all members support. */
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

/** The answer to a first join: it has to be sent again, with this id (KIP-394). */
export function memberIdRequired(memberId: string): JoinGroupResponse {
  const error = {
    code: 'MEMBER_ID_REQUIRED',
    message: 'Rejoin with the member ID in this response.',
  } as const
  const nothing = { generation: -1, protocolType: '', protocol: '', leaderId: '', members: [] }
  return { memberId, error, ...nothing, isAssignmentSkipped: false }
}
