/** The calls of operators that say who may log in, and who may do what. */
import { type ItemError } from '../../core/api/error-code.ts'
import { type UserDescription } from '../../core/api/security.ts'
import { type Acl, type AclFilter } from '../../core/security/acl.ts'
import {
  credentialOf,
  iterationsMin,
  type ScramMechanism,
  scramMechanisms,
} from '../../core/security/scram.ts'
import { type Passwords } from '../ports/passwords.ts'
import { askAnyBroker } from './ask-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from './errors.ts'
import { throwItem, unlessDoneBefore } from './lost-answer.ts'
import { checkFields, checkSelector } from './option-names.ts'
import { type CallOptions } from './records.ts'
import { deadlineOf } from './waiting.ts'

/** An access control entry; what is left out is `literal`, every host and `allow`. */
export type NewAcl = Pick<Acl, 'resourceType' | 'name' | 'principal' | 'operation'> & Partial<Acl>

/**
 * Made by its client as `client.admin.acls`. Every call takes `signal` and `timeoutMs`, and rejects with
 * `SluiceError`: `SECURITY_DISABLED` where `authorizer.class.name` is not set. Semantics: Kafka's ACLs.
 */
export class AclAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** The entries that a filter selects; without one, all. */
  async list(filter: AclFilter = {}, options: CallOptions = {}): Promise<readonly Acl[]> {
    checkFilter('acls.list', filter)
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    return (await askAnyBroker(this.#cluster, 'describe-acls', { filter }, { deadline })).acls
  }

  /**
   * Adds entries. Each broker learns of them from its copy of the metadata log, a moment after the call has
   * resolved, and decides without them until then. One that is there already stays. Rejects with the first
   * error; the others are added.
   *
   * @example
   * await client.admin.acls.add([
   *   { principal: 'User:ann', operation: 'read', resourceType: 'topic', name: 'orders' },
   * ])
   */
  async add(acls: readonly NewAcl[], options: CallOptions = {}): Promise<void> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const full = acls.map((acl) => ({
      patternType: 'literal' as const,
      host: '*',
      permission: 'allow' as const,
      ...acl,
    }))
    const { results } = await askAnyBroker(
      this.#cluster,
      'create-acls',
      { acls: full },
      { deadline },
    )
    throwFirst(results)
  }

  /** Removes the entries that a filter selects, and returns them. They count on each broker for a moment longer. */
  async remove(filter: AclFilter, options: CallOptions = {}): Promise<readonly Acl[]> {
    checkFilter('acls.remove', filter)
    checkSelector('acls.remove', options)
    const values = Object.values(filter)
    if (values.length > 0 && values.every((value) => value === undefined)) {
      const message = `every field of the filter is undefined (${Object.keys(filter).join(', ')}), so it would remove all ACLs: pass {} to do that`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const request = { filters: [filter] }
    const { results } = await askAnyBroker(this.#cluster, 'delete-acls', request, { deadline })
    return results.flatMap(({ deleted }) => deleted)
  }
}

const filterFields = [
  'resourceType',
  'name',
  'patternType',
  'principal',
  'host',
  'operation',
  'permission',
]

/** A field that the request cannot carry would be dropped, and the filter would match more. */
function checkFilter(method: string, filter: AclFilter): void {
  checkFields(`the filter of ${method}`, filter, filterFields)
  const [name] =
    Object.entries<unknown>({ ...filter }).find(
      ([, value]) => value !== undefined && typeof value !== 'string',
    ) ?? []
  if (name !== undefined)
    throw new SluiceError('INVALID_ARGUMENT', `${name} in the filter of ${method} must be a string`)
}

const saltBytes = 16

/** Made by its client as `client.admin.users`: who can log in. Every call takes `signal` and `timeoutMs`. */
export class UserAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Every user, with the mechanisms by which it can log in. */
  async list(options: CallOptions = {}): Promise<readonly UserDescription[]> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    return (await askAnyBroker(this.#cluster, 'describe-users', {}, { deadline })).users
  }

  /**
   * Makes a user, or gives it another password; connections that are open stay. The password does not leave this
   * process. `iterations` (default 4096, at most 16 384): how often it is hashed.
   */
  async set(
    name: string,
    password: string,
    options: CallOptions & { readonly iterations?: number } = {},
  ): Promise<void> {
    const { clock, passwords } = this.#cluster.ports
    if (passwords === undefined)
      throw new SluiceError('INVALID_ARGUMENT', 'this client has no way to hash passwords')
    const deadline = deadlineOf(clock, options, this.#timeoutMs)
    const { iterations = iterationsMin } = options
    const changes = await Promise.all(
      scramMechanisms.map(async (mechanism) => ({
        name,
        mechanism,
        credential: await newCredential(passwords, mechanism, { password, iterations }),
      })),
    )
    throwFirst((await askAnyBroker(this.#cluster, 'alter-users', { changes }, { deadline })).users)
  }

  /** Takes a user away: nobody can log in by this name any more. `RESOURCE_NOT_FOUND` when there is none. */
  async remove(name: string, options: CallOptions = {}): Promise<void> {
    checkSelector('users.remove', options)
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const names = [name]
    const { users } = await askAnyBroker(this.#cluster, 'describe-users', { names }, { deadline })
    throwFirst(users)
    const changes = users.flatMap(({ mechanisms }) =>
      mechanisms.map(({ mechanism }) => ({ name, mechanism })),
    )
    await askAnyBroker(this.#cluster, 'alter-users', { changes }, { deadline })
      .then((answer) => {
        throwFirst(answer.users)
      })
      .catch(unlessDoneBefore('RESOURCE_NOT_FOUND'))
  }
}

/** The credential that the cluster keeps of a new password. */
export async function newCredential(
  passwords: Passwords,
  mechanism: ScramMechanism,
  { password, iterations }: { readonly password: string; readonly iterations: number },
): Promise<ReturnType<typeof credentialOf>> {
  const salting = { salt: passwords.random(saltBytes), iterations }
  const saltedPassword = await passwords.salted(mechanism, password, salting)
  return credentialOf(passwords, mechanism, { ...salting, saltedPassword })
}

function throwFirst(results: readonly { readonly error?: ItemError }[]): void {
  for (const { error } of results) throwItem(error)
}
