/**
 * Authorizes callers against the ACLs in the latest metadata image. Super users bypass all ACLs. Decisions are cached
 * per caller and topic until the ACLs change, so authorizing a partition of a produce or fetch request costs one
 * lookup.
 */
import { type TopicId } from '../../../base/id.ts'
import { PersistentMap } from '../../../base/persistent-map.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { type ErrorCode, reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type MetadataImage } from '../../metadata/core/image/image.ts'
import {
  type Acl,
  type RequestOperation,
  clusterName,
  type Resource,
  type ResourceType,
  resourceTypes,
  wildcard,
} from '../../../protocol/core/security/acl.ts'
import { AclIndex, type Caller } from '../../../protocol/core/security/acl-index.ts'
import { normalizeAddress } from '../../../protocol/core/security/address.ts'
import { type Permissions } from '../../../protocol/core/api/guards.ts'

export interface AuthorizerOptions {
  readonly image: () => Pick<MetadataImage, 'acls' | 'topics' | 'topicIds'>
  readonly superUsers: ReadonlySet<string>
  /** `allow.everyone.if.no.acl.found`: whether any user may access a resource that has no ACL. */
  readonly allowsIfNoAcl: boolean
}

/** Who has sent a request, and from which address and port. */
export interface Requester {
  readonly principal: string
  readonly peer: string
}

/** Maximum number of callers in the cache. The most recent ones are kept. */
const callerCountMax = 10_000

export class Authorizer {
  readonly #options: AuthorizerOptions
  /** The ACLs that are in the index. */
  #acls: MetadataImage['acls'] = PersistentMap.empty()
  #index = new AclIndex([])
  #cache = new RecentMap<string, Access>(callerCountMax)
  /** The caller of the previous request, which often also sends the next one. */
  #last: (Caller & { readonly access: Access | undefined }) | undefined

  constructor(options: AuthorizerOptions) {
    this.#options = options
  }

  /** Returns the client on whose behalf a request runs. Only a node may name another client than itself. */
  clientOf(caller: Requester, onBehalfOf: Requester | undefined): Requester {
    if (onBehalfOf === undefined) return caller
    const access = this.accessOf(caller.principal, caller.peer)
    const denial = access?.denial('cluster-action', { type: 'cluster', name: clusterName })
    return denial === undefined ? onBehalfOf : caller
  }

  /** Returns the permissions of a caller, or undefined for a super user. `peer` is the caller's address and port. */
  accessOf(principal: string, peer: string): Access | undefined {
    const { acls } = this.#options.image()
    if (acls !== this.#acls) this.#updateIndex(acls)
    const host = this.#index.dependsOnHost() ? hostOf(peer) : ''
    const last = this.#last
    if (last?.principal === principal && last.host === host) return last.access
    const access = this.#options.superUsers.has(principal)
      ? undefined
      : this.#accessOf({ principal, host })
    this.#last = { principal, host, access }
    return access
  }

  /**
   * Explains an allowed operation for the audit log: returns the ACL that allows it, or the reason why none was needed.
   */
  reasonFor({
    principal,
    peer,
    operation,
    resource,
  }: {
    readonly principal: string
    readonly peer: string
    readonly operation: RequestOperation
    readonly resource: Resource
  }): Acl | 'super user' | 'no entry is about it' {
    if (this.#options.superUsers.has(principal)) return 'super user'
    const caller = { principal, host: hostOf(peer) }
    // The Create permission on the cluster also allows creating any topic.
    const entry =
      this.#index.findAllowAcl(caller, operation, resource) ??
      this.#index.findAllowAcl(caller, operation, { type: 'cluster', name: clusterName })
    return entry ?? 'no entry is about it'
  }

  #accessOf(caller: Caller): Access {
    const key = `${caller.host} ${caller.principal}`
    const access = this.#cache.get(key) ?? new Access(caller, this.#index, this.#options)
    this.#cache.set(key, access)
    return access
  }

  #updateIndex(acls: MetadataImage['acls']): void {
    const changed = [...acls.changedKeys(this.#acls)]
    const addsHost = changed.some((key) => (acls.get(key)?.host ?? wildcard) !== wildcard)
    // A request in flight may hold an `Access` without a host, which must never see an ACL that depends on one.
    if (addsHost && !this.#index.dependsOnHost()) this.#index = new AclIndex(this.#acls.values())
    for (const key of changed) {
      const [removed, added] = [this.#acls.get(key), acls.get(key)]
      if (removed !== undefined) this.#index.remove(removed)
      if (added !== undefined) this.#index.add(added)
    }
    this.#acls = acls
    this.#cache = new RecentMap(callerCountMax)
    this.#last = undefined
  }
}

/** Maximum number of topics cached for one caller. A full cache is cleared. */
const topicCountMax = 100_000

/** The cached decisions for one topic, by operation. A key with the value `undefined` means allowed. */
type TopicDecisions = { [O in RequestOperation]?: Rejection | undefined }

/** The permissions of one caller. An instance is valid until the ACLs change. */
export class Access implements Permissions {
  readonly caller: Caller
  readonly #index: AclIndex
  readonly #options: AuthorizerOptions
  readonly #topics = new Map<TopicId, TopicDecisions>()

  constructor(caller: Caller, index: AclIndex, options: AuthorizerOptions) {
    this.caller = caller
    this.#index = index
    this.#options = options
  }

  /** Returns the authorization error for an operation, or undefined if the caller may perform it. */
  denial(operation: RequestOperation, resource: Resource): Rejection | undefined {
    if (resource.name === scheduledTopic && resource.type === 'topic') {
      if (this.#maySchedule(operation, resource)) return undefined
      // `__scheduled` holds records of every topic, so reading it also requires Alter on the cluster. A caller with
      // that permission could grant itself any other.
      const denial = this.denial('alter', { type: 'cluster', name: clusterName })
      if (operation === 'read' && denial !== undefined) return denial
    }
    const verdict = this.#index.decide(this.caller, operation, resource)
    if (verdict === 'allowed') return undefined
    if (verdict === 'none' && this.#options.allowsIfNoAcl) return undefined
    return authorizationError(this.caller.principal, operation, resource)
  }

  /** Like `denial`, for a topic ID. The decision is cached. */
  denialByTopicId(operation: RequestOperation, id: TopicId): Rejection | undefined {
    let decided = this.#topics.get(id)
    if (decided === undefined) {
      if (this.#topics.size >= topicCountMax) this.#topics.clear()
      decided = {}
      this.#topics.set(id, decided)
    }
    if (!(operation in decided)) {
      const name = this.#options.image().topics.get(id)?.name
      // The topic may have just been created, so this result is not cached.
      if (name === undefined) return reject('UNKNOWN_TOPIC_ID', `There is no topic with ID ${id}.`)
      decided[operation] = this.denial(operation, { type: 'topic', name })
    }
    return decided[operation]
  }

  isScheduledTopic(id: TopicId): boolean {
    return this.#options.image().topics.get(id)?.name === scheduledTopic
  }

  /** Whether the caller may perform the operation on at least one resource of this type. */
  mayOnAny(operation: RequestOperation, type: ResourceType): boolean {
    return this.#options.allowsIfNoAcl || this.#index.allowsAny(this.caller, operation, type)
  }

  /** Whether the topic does not exist and the caller may auto-create it. */
  mayCreate(name: string): boolean {
    return !this.#options.image().topicIds.has(name) && this.denialToCreate(name) === undefined
  }

  /** Returns the error if the caller may not auto-create the topic. Undefined if it may, or if the topic exists. */
  denialToCreate(name: string): Rejection | undefined {
    if (this.#options.image().topicIds.has(name)) return undefined
    if (name === scheduledTopic) return this.denial('write', { type: 'topic', name })
    const onCluster = this.denial('create', { type: 'cluster', name: clusterName })
    return onCluster && this.denial('create', { type: 'topic', name })
  }

  /**
   * Scheduling a record needs no ACL on `__scheduled`. The leader of that partition authorizes the record's target
   * topic instead.
   */
  #maySchedule(operation: RequestOperation, resource: Resource): boolean {
    if (operation !== 'write' && operation !== 'describe') return false
    return (
      this.mayOnAny(operation, 'topic') && !this.#index.isDenied(this.caller, operation, resource)
    )
  }
}

const errorCodes: Readonly<Record<ResourceType, ErrorCode>> = {
  topic: 'TOPIC_AUTHORIZATION_FAILED',
  group: 'GROUP_AUTHORIZATION_FAILED',
  cluster: 'CLUSTER_AUTHORIZATION_FAILED',
  'transactional-id': 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
}

const deniedTypes = new Map(resourceTypes.map((type) => [errorCodes[type], type]))

/** The type of resource that an authorization error is about. Undefined for every other error. */
export function resourceTypeOfDenial(code: ErrorCode): ResourceType | undefined {
  return deniedTypes.get(code)
}

/** Builds an authorization error whose message includes the command that grants the missing permission. */
function authorizationError(
  principal: string,
  operation: RequestOperation,
  { type, name }: Resource,
): Rejection {
  const resourceText = type === 'cluster' ? 'the cluster' : `the ${type.replace('-', ' ')} ${name}`
  const command = grantCommand(principal, operation, { type, name })
  return reject(
    errorCodes[type],
    `${principal} lacks the permission ${operation} on ${resourceText}. To grant it, run: ${command}`,
  )
}

/** The `sluice acl add` command that grants one permission to a principal. */
export function grantCommand(
  principal: string,
  operation: RequestOperation,
  { type, name }: Resource,
): string {
  const command = `sluice acl add --principal ${shellQuote(principal)} --operation ${operation}`
  return type === 'cluster' ? `${command} --cluster` : `${command} --${type} ${shellQuote(name)}`
}

/** Quotes an argument for a POSIX shell, if necessary. */
function shellQuote(text: string): string {
  return /^[\w.:@%+,/-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}

/** Strips the port: `10.0.0.1:9092` becomes `10.0.0.1`, and `[::1]:9092` or `::1:9092` becomes `::1`. */
export function hostOf(peer: string): string {
  const host = peer.slice(0, peer.lastIndexOf(':')).replaceAll(/^\[|\]$|%.*$/g, '')
  return normalizeAddress(host) ?? host
}
