/** Implements `admin.acls` and `admin.users`, which manage ACLs and SCRAM credentials. */
import { type ItemError } from '../../protocol/core/api/error-code.ts'
import { type UserDescription } from '../../protocol/core/api/security.ts'
import { type Acl, type AclFilter } from '../../protocol/core/security/acl.ts'
import {
  credentialOf,
  iterationsMin,
  type ScramMechanism,
  scramMechanisms,
} from '../../protocol/core/security/scram.ts'
import { type Passwords } from '../../ports/security/authenticator.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { throwItemError, ignoreIfAlreadyApplied } from '../cluster/lost-response.ts'
import { checkFields, checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { deadlineOf } from '../cluster/deadline.ts'

/** An ACL to add. Omitted fields default to a `literal` pattern, any host and `allow`. */
export type NewAcl = Pick<Acl, 'resourceType' | 'name' | 'principal' | 'operation'> & Partial<Acl>

/**
 * Manages Kafka-style ACLs. Available as `client.admin.acls`. Every call accepts `signal` and `timeoutMs`, and rejects
 * with `SluiceError`: `SECURITY_DISABLED` if `authorizer.class.name` is not set.
 */
export class AclAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Lists the ACLs that match a filter, or all ACLs. */
  async list(filter: AclFilter = {}, options: CallOptions = {}): Promise<readonly Acl[]> {
    checkFilter('acls.list', filter)
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    return (await requestAnyBroker(this.#cluster, 'describe-acls', { filter }, { deadline })).acls
  }

  /**
   * Adds ACLs; existing ones are unchanged. Brokers apply them asynchronously from the metadata log, shortly after the
   * call resolves. If some fail, the others are still added and the call rejects with the first error.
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
    const { results } = await requestAnyBroker(
      this.#cluster,
      'create-acls',
      { acls: full },
      { deadline },
    )
    throwFirst(results)
  }

  /** Removes and returns the ACLs that match a filter. Brokers apply the removal asynchronously. */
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
    const { results } = await requestAnyBroker(this.#cluster, 'delete-acls', request, { deadline })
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

/** Manages SCRAM users. Available as `client.admin.users`. Every call accepts `signal` and `timeoutMs`. */
export class UserAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Lists all users with their SCRAM mechanisms. */
  async list(options: CallOptions = {}): Promise<readonly UserDescription[]> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    return (await requestAnyBroker(this.#cluster, 'describe-users', {}, { deadline })).users
  }

  /**
   * Creates a user or changes its password. Open connections are unaffected. The password never leaves this process.
   * `iterations` is the hash iteration count (default 4096, maximum 16 384).
   */
  async set(
    name: string,
    password: string,
    options: CallOptions & { readonly iterations?: number } = {},
  ): Promise<void> {
    const { clock, passwords } = this.#cluster.ports
    if (passwords === undefined)
      throw new SluiceError('INVALID_ARGUMENT', 'this client cannot hash passwords')
    const deadline = deadlineOf(clock, options, this.#timeoutMs)
    const { iterations = iterationsMin } = options
    const problem = newUserProblem(name)
    if (problem !== undefined && !(await this.list(options)).some((user) => user.name === name))
      throw new SluiceError('INVALID_ARGUMENT', problem)
    const changes = await Promise.all(
      scramMechanisms.map(async (mechanism) => ({
        name,
        mechanism,
        credential: await newCredential(passwords, mechanism, { password, iterations }),
      })),
    )
    throwFirst(
      (await requestAnyBroker(this.#cluster, 'alter-users', { changes }, { deadline })).users,
    )
  }

  /** Deletes a user, which can then no longer authenticate. `RESOURCE_NOT_FOUND` if it does not exist. */
  async remove(name: string, options: CallOptions = {}): Promise<void> {
    checkSelector('users.remove', options)
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const names = [name]
    const { users } = await requestAnyBroker(
      this.#cluster,
      'describe-users',
      { names },
      { deadline },
    )
    throwFirst(users)
    const changes = users.flatMap(({ mechanisms }) =>
      mechanisms.map(({ mechanism }) => ({ name, mechanism })),
    )
    await requestAnyBroker(this.#cluster, 'alter-users', { changes }, { deadline })
      .then((response) => {
        throwFirst(response.users)
      })
      .catch(ignoreIfAlreadyApplied('RESOURCE_NOT_FOUND'))
  }
}

/** Derives the SCRAM credential that the cluster stores for a password. */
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
  for (const { error } of results) throwItemError(error)
}

/** Says why a name would not be the one that the user types to log in. Users that already have such a name keep it. */
export function newUserProblem(name: string): string | undefined {
  if (name !== name.trim())
    return `The name of a new user must not start or end with a space: '${name}'.`
  const [, bare] = /^user:(.*)$/is.exec(name) ?? []
  return bare === undefined
    ? undefined
    : `A user name has no prefix User:, which only the principal in an ACL has. Use ${bare} instead.`
}
