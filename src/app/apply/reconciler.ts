/** Reads a cluster's state, validates planned changes against the cluster, and executes them. */
import { present } from '../../base/assert.ts'
import { type Apis, type AnyBrokerApi } from '../../protocol/core/api/apis.ts'
import { type ItemError } from '../../protocol/core/api/error-code.ts'
import { deadLetterEnableKey, deadLetterKey } from '../../cluster/ownership/core/names.ts'
import { clusterName } from '../../protocol/core/security/acl.ts'
import { credentialOf, scramMechanisms } from '../../protocol/core/security/scram.ts'
import { systemPasswords } from '../../host/system/security/system-passwords.ts'
import { listGroupFacts } from '../../client/admin/ownership-facts.ts'
import { deadlineOf } from '../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../client/cluster/request-any-broker.ts'
import { CommandError, describeFailure } from '../operations/failure.ts'
import { type Client } from '../sdk/client.ts'
import { type Change, type State } from './plan.ts'
import { type Spec, type UserSpec } from './spec.ts'
import { lineError, lineText } from './yaml-tree.ts'
import { isRetentionKey } from '../../config/retention-cuts.ts'
import { staticValuesOf, storedConfigsOf } from '../operations/config-preview.ts'
import { rejectIfProtected } from '../../config/deletion-protection.ts'

export class Reconciler {
  readonly #client: Client
  readonly #timeoutMs: number
  readonly #force: boolean
  readonly #passwords = new Map<string, string>()

  /** `force` adds partitions as the option of `createPartitions` does. */
  constructor(client: Client, timeoutMs = 15_000, force = false) {
    this.#force = force
    this.#client = client
    this.#timeoutMs = timeoutMs
  }

  /** Without `file`, reads everything. Otherwise reads its sections, and the passwords that are needed. */
  async read(file?: {
    readonly spec: Spec
    readonly passwordOf: (user: UserSpec) => string
  }): Promise<State> {
    const { admin } = this.#client
    const wants = (section: string): boolean => file?.spec.sections.has(section) ?? true
    const existing = new Set(
      (wants('users') ? await admin.users.list() : []).map(({ name }) => name),
    )
    for (const user of file?.spec.users ?? [])
      if (file !== undefined && !(user.isInitial && existing.has(user.name)))
        this.#passwords.set(user.name, file.passwordOf(user))
    const checks = [...this.#passwords.keys()].flatMap((name) =>
      scramMechanisms.map((mechanism) => ({ name, mechanism, storedKey: new Uint8Array(0) })),
    )
    let described = await this.#request('describe-resources', { checks })
    const keyed = await Promise.all(
      described.credentials.map(async ({ name, mechanism, salt, iterations }) => {
        const saltedPassword = await systemPasswords.salted(mechanism, this.#passwordOf(name), {
          salt,
          iterations,
        })
        return {
          name,
          mechanism,
          storedKey: credentialOf(systemPasswords, mechanism, { salt, iterations, saltedPassword })
            .storedKey,
        }
      }),
    )
    if (keyed.length > 0) described = await this.#request('describe-resources', { checks: keyed })
    const outdated = new Set(
      described.credentials.filter(({ matches }) => !matches).map(({ name }) => name),
    )
    const users = [...existing].map((name) => ({ name, isCurrent: !outdated.has(name) }))
    return {
      ...described,
      users,
      staticValues: file === undefined ? {} : await this.#staticValues(),
      acls: wants('acls') && described.hasAuthorizer ? await admin.acls.list() : [],
      groups: wants('topics') ? await listGroupFacts(this.#client, this.#timeoutMs) : undefined,
    }
  }

  /** Throws if the cluster would reject a change. Changes nothing. */
  async validate(changes: readonly Change[], state: State, spec: Spec): Promise<void> {
    const enabled = new Set(
      spec.configs
        .filter(({ values }) => values[deadLetterEnableKey] === 'true')
        .map(({ resource }) => resource.name),
    )
    const { valuesOf } = storedConfigsOf(state, state.staticValues)
    for (const change of changes) {
      if (change.type === 'delete-topic' && !state.canDeleteTopics)
        throw lineError(change.line, `cannot delete ${change.name}: delete.topic.enable is false.`)
      if (change.type === 'add-acl' && !state.hasAuthorizer)
        throw lineError(change.line, 'ACLs require authorizer.class.name on every node.')
      // The controller cannot yet see a dead-letter topic that this file sets up.
      const checked =
        change.type === 'configure'
          ? {
              ...change,
              changes: change.changes.filter(
                ({ key, value = '' }) => key !== deadLetterKey || !enabled.has(value),
              ),
            }
          : change
      const error =
        (change.type === 'delete-topic'
          ? rejectIfProtected(change.name, valuesOf({ type: 'topic', name: change.name }))
          : undefined) ?? (await this.#send(checked, true))
      if (error !== undefined) throw lineError(change.line, error.message)
    }
  }

  /**
   * Changes that can take away the caller's access come last. A topic gets its own retention before the defaults change,
   * and loses it after, so that it never inherits a retention that the plan does not give it.
   */
  async execute(changes: readonly Change[], login: string | undefined): Promise<void> {
    const rankOf = (change: Change): number => {
      if (change.type === 'configure') {
        if (change.resource.type !== 'topic') return change.resource.type === 'group' ? 2 : 0
        const unset = change.changes.filter(({ value }) => value === undefined)
        return unset.some(({ key }) => isRetentionKey(key)) ? 1 : -1
      }
      if (change.type === 'add-acl') return 4
      if (change.type === 'delete-acl') return change.acl.resourceType === 'cluster' ? 6 : 5
      if (change.type === 'delete-topic') return 3
      return 'name' in change && change.name === login ? 7 : 1
    }
    for (const [doneCount, change] of changes
      .toSorted((left, right) => rankOf(left) - rankOf(right))
      .entries()) {
      const error = await this.#send(change, false).catch(describeFailure)
      if (error !== undefined)
        throw new CommandError(
          'FAILED',
          `Stopped after ${doneCount} of ${changes.length} changes, at ${change.text.join(', ')} (line ${lineText(change.line)}): ${error.message} Apply the file again to resume.`,
        )
    }
  }

  async #staticValues(): Promise<State['staticValues']> {
    const resources = [{ type: 'cluster', name: '' } as const]
    const [result] = (await this.#request('describe-configs', { resources })).resources
    if (result?.error !== undefined) throw new CommandError('FAILED', result.error.message)
    return staticValuesOf(result?.entries ?? [])
  }

  async #send(change: Change, validateOnly: boolean): Promise<ItemError | undefined> {
    if (change.type === 'configure') {
      const resources = [{ resource: change.resource, changes: change.changes }]
      return (await this.#request('alter-configs', { resources, validateOnly })).resources[0]?.error
    }
    if ('topic' in change) {
      const {
        resource: { name },
        values,
        partitionCount,
        replicationFactor,
      } = change.topic
      const topic = {
        name,
        configs: values,
        ...(partitionCount !== undefined && { partitionCount }),
        ...(replicationFactor !== undefined && { replicationFactor }),
      }
      const response: Apis['create-partitions']['response'] =
        change.type === 'create-topic'
          ? await this.#request('create-topics', {
              topics: [topic],
              validateOnly,
              creationId: this.#client.connection().ports.entropy.uuid(),
            })
          : await this.#request('create-partitions', {
              topics: [{ name, partitionCount: present(partitionCount, 'the new count') }],
              validateOnly,
              ...(this.#force && { force: true }),
            })
      // @warning none: Passes on the warnings of `create-partitions`.
      for (const warning of response.warnings ?? [])
        this.#client.connection().ignored.warnAmbiguous(warning)
      return response.topics[0]?.error
    }
    if (validateOnly) {
      const needed =
        change.type === 'delete-topic'
          ? ({ operation: 'delete', resourceType: 'topic', name: change.name } as const)
          : ({ operation: 'alter', resourceType: 'cluster', name: clusterName } as const)
      return (await this.#request('check-rights', { rights: [needed] })).results[0]?.error
    }
    const { admin } = this.#client
    if ('acl' in change)
      await (change.type === 'add-acl'
        ? admin.acls.add([change.acl])
        : admin.acls.remove(change.acl))
    else if (change.type === 'set-user')
      await admin.users.set(change.name, this.#passwordOf(change.name))
    else if (change.type === 'delete-topic') await admin.deleteTopic(change.name, { id: change.id })
    else await admin.users.remove(change.name)
    return undefined
  }

  #passwordOf(name: string): string {
    return present(this.#passwords.get(name), 'a password that read has resolved')
  }

  async #request<A extends AnyBrokerApi>(
    api: A,
    request: Apis[A]['request'],
  ): Promise<Apis[A]['response']> {
    const cluster = this.#client.connection()
    return requestAnyBroker(cluster, api, request, {
      deadline: deadlineOf(cluster.ports.clock, {}, this.#timeoutMs),
    })
  }
}
