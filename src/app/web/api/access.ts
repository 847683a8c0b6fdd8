/** The endpoints for users, ACLs and quotas. */
import { counted } from '../../../base/counted.ts'
import { aclKey, type Acl } from '../../../protocol/core/security/acl.ts'
import { readJaasCredentials } from '../../../protocol/core/security/jaas-config.ts'
import { scramMechanisms } from '../../../protocol/core/security/scram.ts'
import { validateAcl } from '../../../cluster/controller/core/security/acls.ts'
import { throwItemError } from '../../../client/cluster/lost-response.ts'
import { commandLine } from '../../../base/command-line.ts'
import { SluiceError } from '../../../client/errors.ts'
import { entityOf } from '../../../client/admin/quota-admin.ts'
import { newUserProblem } from '../../../client/admin/security-admin.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { requirePermission } from '../status/visible-status.ts'
import { withoutResult, type Handlers, type PlannedChange } from './handlers.ts'
import { planConfigs, settingChanges } from './topics.ts'

export const accessHandlers = {
  'GET /users': async ({ access }) => access.client().admin.users.list(),

  'PUT /users/{user}': async ({ access, name, input: { password } }) => {
    if (password === '')
      throw new SluiceError('INVALID_ARGUMENT', 'The password must not be empty.')
    await requirePermission(access, 'alter', 'cluster')
    const { users } = access.client().admin
    const { isKnown, target, configured } = await describeUser(access, name)
    const problem = isKnown ? undefined : newUserProblem(name)
    if (problem !== undefined) throw new SluiceError('INVALID_ARGUMENT', problem)
    return {
      summary: `${isKnown ? 'Changes the password of user' : 'Creates user'} ${name}.${configured ?? ''}`,
      command: commandLine('user set', [name]),
      target,
      run: withoutResult(async () => users.set(name, password)),
    }
  },

  'DELETE /users/{user}': async ({ access, name }) => {
    await requirePermission(access, 'alter', 'cluster')
    const { isKnown, target, configured } = await describeUser(access, name)
    if (!isKnown)
      throw new SluiceError('RESOURCE_NOT_FOUND', `There is no user ${name}.${configured ?? ''}`)
    return {
      summary:
        configured === undefined
          ? `Deletes user ${name}, who can then no longer authenticate. Its ACLs are kept.`
          : `Deletes the stored password of user ${name}.${configured}`,
      command: commandLine('user remove', [name]),
      target,
      run: withoutResult(async () => access.client().admin.users.remove(name)),
    }
  },

  'GET /acls': async ({ access }) => access.client().admin.acls.list(),

  'POST /acls': async ({ access, input: requested }) => {
    await requirePermission(access, 'alter', 'cluster')
    const { acls } = access.client().admin
    const exists = (await acls.list(requested)).length > 0
    throwItemError(validateAcl(requested))
    return {
      summary: `${exists ? 'Nothing changes, because the ACL exists' : 'Adds an ACL'}: ${describeAcl(requested)}.`,
      command: aclCommand('add', requested),
      target: { exists },
      run: withoutResult(async () => acls.add([requested])),
    }
  },

  'POST /acls/remove': async ({ access, input: requested }) => {
    await requirePermission(access, 'alter', 'cluster')
    const { acls } = access.client().admin
    // The CLI cannot filter for allow-only or literal-only ACLs, so the equivalent command may remove more.
    const { permission, patternType, ...others } = requested
    const similar = await acls.list({
      ...others,
      ...(permission === 'deny' && { permission }),
      ...(patternType === 'prefixed' && { patternType }),
    })
    const moreCount = similar.filter((acl) => aclKey(acl) !== aclKey(requested)).length
    if (moreCount === similar.length)
      throw new SluiceError('RESOURCE_NOT_FOUND', `No such ACL: ${describeAcl(requested)}.`)
    const more =
      moreCount === 0 ? '' : ` The command would also remove ${counted(moreCount, 'similar ACL')}.`
    return {
      summary: `Removes the ACL: ${describeAcl(requested)}.${more}`,
      command: aclCommand('remove', requested),
      target: {},
      run: withoutResult(async () => acls.remove(requested)),
    }
  },

  'GET /quotas': async ({ access }) => access.client().admin.quotas.list(),

  'PATCH /quotas': async ({ access, input: { quotas, ...owner } }) => {
    const entity = entityOf(owner)
    if (Object.keys(quotas).length === 0)
      throw new SluiceError('INVALID_ARGUMENT', 'Specify at least one quota.')
    await requirePermission(access, 'alter-configs', 'cluster')
    const words = Object.entries({
      user: owner.user,
      client: owner.clientId,
      ip: owner.ip,
    }).flatMap(([type, name]) =>
      name === undefined ? [] : name === '' ? [`${type}s`] : [type, name],
    )
    const { before, run } = await planConfigs(access, entity, quotas)
    return { ...settingChanges('quota', words, quotas), target: { before }, run }
  },
} satisfies Partial<Handlers>

/** `configured` is a sentence for the account in the nodes' configuration, which needs no stored password. */
async function describeUser(
  access: ClusterAccess,
  name: string,
): Promise<
  Pick<PlannedChange, 'target'> & {
    readonly isKnown: boolean
    readonly configured: string | undefined
  }
> {
  const isKnown = (await access.client().admin.users.list()).some((user) => user.name === name)
  const { image, nodeConfig } = access.shared.configView()
  // Every new password gets a new salt.
  const salts = scramMechanisms.map((one) => image.users.get(name)?.[one]?.salt.join())
  const configured =
    readJaasCredentials(nodeConfig.settings['sasl.jaas.config'])?.username === name
      ? ` The password of ${name} in the nodes' sasl.jaas.config stays valid.`
      : undefined
  return { isKnown, target: { isKnown, salts }, configured }
}

function describeAcl({
  principal,
  permission,
  operation,
  resourceType,
  patternType,
  name,
  host,
}: Acl): string {
  const named =
    patternType === 'prefixed'
      ? `every ${resourceType} with the prefix ${name}`
      : `the ${resourceType} ${name}`
  const grant = `${permission === 'allow' ? 'has' : 'is denied'} the ${operation} permission`
  return `${principal} ${grant} on ${resourceType === 'cluster' ? 'the cluster' : named}${host === '*' ? '' : ` from ${host}`}`
}

function aclCommand(
  verb: string,
  { principal, permission, operation, resourceType, patternType, name, host }: Acl,
): string {
  return commandLine(`acl ${verb}`, [], {
    principal,
    operation,
    [resourceType]: resourceType === 'cluster' || name,
    prefixed: patternType === 'prefixed',
    host: verb === 'add' && host === '*' ? undefined : host,
    deny: permission === 'deny',
  })
}
