/**
 * Decides what a caller may do: super users everything, others what the access control lists of the newest
 * metadata allow them. What was decided about a caller and a topic is remembered until the lists change, so
 * that a partition that is written or read costs one look-up.
 */
import { type TopicId } from '../../base/id.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type ErrorCode, refuse, type Refusal } from '../api/error-code.ts'
import { scheduledTopic } from '../api/internal-topics.ts'
import { type MetadataImage } from '../metadata/image/image.ts'
import {
  type Acl,
  type AskedOperation,
  clusterName,
  type Resource,
  type ResourceType,
  wildcard,
} from '../security/acl.ts'
import { AclIndex, type Caller } from '../security/acl-index.ts'
import { plainAddress } from '../security/address.ts'

export interface AuthorizerOptions {
  readonly image: () => Pick<MetadataImage, 'acls' | 'topics' | 'topicIds'>
  readonly superUsers: ReadonlySet<string>
  /** Whether everybody may use what no entry is about. */
  readonly allowsUnlisted: boolean
}

/** The newest callers that are remembered. */
const callerCountMax = 10_000

export class Authorizer {
  readonly #options: AuthorizerOptions
  #acls: MetadataImage['acls'] | undefined
  #index = new AclIndex([])
  /** True when an entry counts for one address only. */
  #dependsOnHost = false
  #known = new RecentMap<string, Access>(callerCountMax)
  /** The caller of the last request, who often is that of the next one too. */
  #last: (Caller & { readonly access: Access | undefined }) | undefined

  constructor(options: AuthorizerOptions) {
    this.#options = options
  }

  /** The rights of a caller; undefined for one who may do everything. `peer` is its address with the port. */
  accessOf(principal: string, peer: string): Access | undefined {
    const { acls } = this.#options.image()
    if (acls !== this.#acls) this.#learn(acls)
    const host = this.#dependsOnHost ? hostOf(peer) : ''
    const last = this.#last
    if (last?.principal === principal && last.host === host) return last.access
    const access = this.#options.superUsers.has(principal)
      ? undefined
      : this.#accessOf({ principal, host })
    this.#last = { principal, host, access }
    return access
  }

  /** Why a caller may do something: the entry that allows it, or a reason without one. */
  reasonFor({
    principal,
    peer,
    operation,
    resource,
  }: {
    readonly principal: string
    readonly peer: string
    readonly operation: AskedOperation
    readonly resource: Resource
  }): Acl | 'super user' | 'no entry is about it' {
    if (this.#options.superUsers.has(principal)) return 'super user'
    const caller = { principal, host: hostOf(peer) }
    // Topics may also be made by whoever may make them all.
    const entry =
      this.#index.allowing(caller, operation, resource) ??
      this.#index.allowing(caller, operation, { type: 'cluster', name: clusterName })
    return entry ?? 'no entry is about it'
  }

  #accessOf(caller: Caller): Access {
    const key = `${caller.host} ${caller.principal}`
    const access = this.#known.get(key) ?? new Access(caller, this.#index, this.#options)
    this.#known.set(key, access)
    return access
  }

  #learn(acls: MetadataImage['acls']): void {
    const entries = [...acls.values()]
    this.#acls = acls
    this.#index = new AclIndex(entries)
    this.#dependsOnHost = entries.some(({ host }) => host !== wildcard)
    this.#known = new RecentMap(callerCountMax)
    this.#last = undefined
  }
}

/** Topics that are remembered for one caller; beyond that, all are decided anew. */
const topicCountMax = 100_000

/** The decision about one topic: a refusal, or `undefined` under the operations that are allowed. */
type DecidedRights = { [O in AskedOperation]?: Refusal | undefined }

/** The rights of one caller, while the lists stay as they are. */
export class Access {
  readonly caller: Caller
  readonly #index: AclIndex
  readonly #options: AuthorizerOptions
  readonly #topics = new Map<TopicId, DecidedRights>()

  constructor(caller: Caller, index: AclIndex, options: AuthorizerOptions) {
    this.caller = caller
    this.#index = index
    this.#options = options
  }

  /** Why the caller may not do something; undefined when it may. */
  refusal(operation: AskedOperation, resource: Resource): Refusal | undefined {
    if (resource.name === scheduledTopic && resource.type === 'topic') {
      if (this.#mayPassThrough(operation, resource)) return undefined
      // It has the records of all topics: reading it takes the right with which one could grant oneself all others.
      const refusal = this.refusal('alter', { type: 'cluster', name: clusterName })
      if (operation === 'read' && refusal !== undefined) return refusal
    }
    const verdict = this.#index.decide(this.caller, operation, resource)
    if (verdict === 'allowed') return undefined
    if (verdict === 'none' && this.#options.allowsUnlisted) return undefined
    return refusalOf(this.caller.principal, operation, resource)
  }

  /** The same for a topic by its id. */
  refusalAt(operation: AskedOperation, id: TopicId): Refusal | undefined {
    let decided = this.#topics.get(id)
    if (decided === undefined) {
      if (this.#topics.size >= topicCountMax) this.#topics.clear()
      decided = {}
      this.#topics.set(id, decided)
    }
    if (!(operation in decided)) {
      const name = this.#options.image().topics.get(id)?.name
      // The topic may be new, so this is not remembered.
      if (name === undefined) return refuse('UNKNOWN_TOPIC_ID', `There is no topic with ID ${id}.`)
      decided[operation] = this.refusal(operation, { type: 'topic', name })
    }
    return decided[operation]
  }

  /** Whether the caller may do something with any resource of a type at all. */
  maySome(operation: AskedOperation, type: ResourceType): boolean {
    return this.#options.allowsUnlisted || this.#index.allowsSome(this.caller, operation, type)
  }

  /** Whether the topic is missing, and the caller may have it made by using it. */
  mayCreate(name: string): boolean {
    return !this.#options.image().topicIds.has(name) && this.refusalToCreate(name) === undefined
  }

  /** Why the caller may not have a topic made by using it; undefined when it may, or the topic is there. */
  refusalToCreate(name: string): Refusal | undefined {
    if (this.#options.image().topicIds.has(name)) return undefined
    if (name === scheduledTopic) return this.refusal('write', { type: 'topic', name })
    const onCluster = this.refusal('create', { type: 'cluster', name: clusterName })
    return onCluster && this.refusal('create', { type: 'topic', name })
  }

  /** Records for later need no right on `__scheduled`, only that on their own topic, which its leader checks. */
  #mayPassThrough(operation: AskedOperation, resource: Resource): boolean {
    if (operation !== 'write' && operation !== 'describe') return false
    return (
      this.maySome(operation, 'topic') && !this.#index.forbids(this.caller, operation, resource)
    )
  }
}

const codes: Readonly<Record<ResourceType, ErrorCode>> = {
  topic: 'TOPIC_AUTHORIZATION_FAILED',
  group: 'GROUP_AUTHORIZATION_FAILED',
  cluster: 'CLUSTER_AUTHORIZATION_FAILED',
  'transactional-id': 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
}

/** Names the command that would allow it. */
function refusalOf(
  principal: string,
  operation: AskedOperation,
  { type, name }: Resource,
): Refusal {
  const what = type === 'cluster' ? 'the cluster' : `the ${type.replace('-', ' ')} ${name}`
  const command = grantCommand(principal, operation, { type, name })
  return refuse(
    codes[type],
    `${principal} lacks the permission ${operation} on ${what}. To grant it, run: ${command}`,
  )
}

/** The command that gives a principal one right. */
export function grantCommand(
  principal: string,
  operation: AskedOperation,
  { type, name }: Resource,
): string {
  const right = `sluice acl add --principal ${quoted(principal)} --operation ${operation}`
  return type === 'cluster' ? `${right} --cluster` : `${right} --${type} ${quoted(name)}`
}

/** A word as a shell takes it. */
function quoted(text: string): string {
  return /^[\w.:@%+,/-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}

/** `10.0.0.1` of `10.0.0.1:9092`, `::1` of `[::1]:9092` or `::1:9092`. */
export function hostOf(peer: string): string {
  const host = peer.slice(0, peer.lastIndexOf(':')).replaceAll(/^\[|\]$|%.*$/g, '')
  return plainAddress(host) ?? host
}
