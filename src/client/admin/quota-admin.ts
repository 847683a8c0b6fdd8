/** Implements `admin.quotas`: lists and sets the client quotas that each broker enforces. */
import { type ConfigEntry, type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { type QuotaEntity, type QuotaKey } from '../../config/client-quotas.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { throwItemError } from '../cluster/lost-response.ts'
import { checkFields, checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { deadlineOf } from '../cluster/deadline.ts'

/** A quota entity: a user, a client ID, both, or an IP address. An empty string selects the default entity. */
export interface QuotaOwner {
  /** User name. May be combined with `clientId`. */
  readonly user?: string
  /** Client ID. May be combined with `user`. */
  readonly clientId?: string
  /** IP address. Cannot be combined with the other fields. */
  readonly ip?: string
}

/**
 * Quotas by their Kafka names, enforced per broker. Users and client IDs have `producer_byte_rate` and
 * `consumer_byte_rate` (bytes per second), `request_percentage` (100 is all of a broker's time), `producer_ids_rate` and
 * `offset_commits_rate` (requests per second), and
 * `controller_mutation_rate` (partitions created or deleted per second). IP addresses have `connection_creation_rate`.
 */
export type Quotas = Readonly<Partial<Record<QuotaKey, number>>>

/** A quota entity with its configured quotas. */
export interface OwnedQuotas extends QuotaOwner {
  /** The quotas set on this entity, without inherited defaults. */
  readonly quotas: Quotas
}

/** Manages Kafka-style client quotas. Available as `client.admin.quotas`. Every call accepts `signal` and `timeoutMs`. */
export class QuotaAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Lists all entities that have quotas. */
  async list(options: CallOptions = {}): Promise<readonly OwnedQuotas[]> {
    const described = await this.#describe(options)
    return described.map(({ resource, entries }) => {
      const configured = entries.filter(({ source }) => source === resource.type)
      const quotas = Object.fromEntries(configured.map(({ key, value }) => [key, Number(value)]))
      return { ...ownerOf(resource), quotas }
    })
  }

  /**
   * Updates quotas atomically; an undefined value removes a quota. Brokers apply the change asynchronously.
   * `INVALID_CONFIG`, `INVALID_REQUEST`.
   *
   * @example
   * await client.admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 1_048_576, request_percentage: 20 })
   */
  async set(
    owner: QuotaOwner,
    quotas: Readonly<Partial<Record<QuotaKey, number | undefined>>>,
    options: CallOptions = {},
  ): Promise<void> {
    // `quotas` is allowed, so that an item of `list` can be passed as the owner.
    checkFields('the owner of quotas.set', owner, ['user', 'clientId', 'ip', 'quotas'])
    checkSelector('quotas.set', options)
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const changes = Object.entries(quotas).map(([key, value]) => ({
      key,
      ...(value !== undefined && { value: String(value) }),
    }))
    const request = { resources: [{ resource: entityOf(owner), changes }], validateOnly: false }
    const response = await requestAnyBroker(this.#cluster, 'alter-configs', request, { deadline })
    throwItemError(response.resources[0]?.error)
  }

  /** Implements `Admin.describeClientQuotas`. */
  async ofClients(options: CallOptions): Promise<ReadonlyMap<string, readonly ConfigEntry[]>> {
    const clients = (await this.#describe(options)).filter(
      ({ resource }) => resource.type === 'client',
    )
    return new Map(clients.map(({ resource, entries }) => [resource.name, entries]))
  }

  async #describe(
    options: CallOptions,
  ): Promise<
    readonly { readonly resource: ConfigResource; readonly entries: readonly ConfigEntry[] }[]
  > {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const request = { resources: [], allClients: true, allQuotas: true } as const
    return (await requestAnyBroker(this.#cluster, 'describe-configs', request, { deadline }))
      .resources
  }
}

function ownerOf({ type, name, clientId }: ConfigResource): QuotaOwner {
  if (type === 'ip') return { ip: name }
  if (type === 'client') return { clientId: name }
  return { user: name, ...(clientId !== undefined && { clientId }) }
}

/** Converts an owner to the quota entity that the metadata uses. */
export function entityOf({ user, clientId, ip }: QuotaOwner): QuotaEntity {
  if (ip !== undefined && user === undefined && clientId === undefined)
    return { type: 'ip', name: ip }
  if (ip === undefined && user !== undefined)
    return { type: 'user', name: user, ...(clientId !== undefined && { clientId }) }
  if (ip === undefined && clientId !== undefined) return { type: 'client', name: clientId }
  throw new SluiceError(
    'INVALID_ARGUMENT',
    'quotas belong to a user, a clientId, both, or an ip alone',
  )
}
