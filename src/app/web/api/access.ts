/** The endpoints for users, ACLs and quotas. */
import { counted } from '../../../base/counted.ts'
import { aclKey, type Acl } from '../../../protocol/core/security/acl.ts'
import { commandLine } from '../../../base/command-line.ts'
import { SluiceError } from '../../../client/errors.ts'
import { entityOf } from '../../../client/admin/quota-admin.ts'
import { requirePermission } from '../status/visible-status.ts'
import { withoutResult, type Handlers } from './handlers.ts'
import { settingChanges } from './topics.ts'

export const accessHandlers = {
  'GET /users': async ({ access }) => access.client().admin.users.list(),

  'PUT /users/{user}': async ({ access, name, input: { password } }) => {
    if (password === '')
      throw new SluiceError('INVALID_ARGUMENT', 'The password must not be empty.')
    await requirePermission(access, 'alter', 'cluster')
    const { users } = access.client().admin
    const isKnown = (await users.list()).some((user) => user.name === name)
    return {
      summary: isKnown ? `Changes the password of user ${name}.` : `Creates user ${name}.`,
      command: commandLine('user set', [name]),
      run: withoutResult(async () => users.set(name, password)),
    }
  },

  'DELETE /users/{user}': async ({ access, name }) => {
    await requirePermission(access, 'alter', 'cluster')
    return {
      summary: `Deletes user ${name}, who can then no longer authenticate. Its ACLs are kept.`,
      command: commandLine('user remove', [name]),
      run: withoutResult(async () => access.client().admin.users.remove(name)),
    }
  },

  'GET /acls': async ({ access }) => access.client().admin.acls.list(),

  'POST /acls': async ({ access, input: requested }) => {
    await requirePermission(access, 'alter', 'cluster')
    return {
      summary: `Adds an ACL: ${describeAcl(requested)}.`,
      command: aclCommand('add', requested),
      run: withoutResult(async () => access.client().admin.acls.add([requested])),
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
      run: withoutResult(async () => acls.remove(requested)),
    }
  },

  'GET /quotas': async ({ access }) => access.client().admin.quotas.list(),

  'PATCH /quotas': async ({ access, input: { quotas, ...owner } }) => {
    entityOf(owner) // throws for an invalid quota entity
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
    const values = Object.fromEntries(
      Object.entries(quotas).map(([key, value]) => [key, value ?? undefined]),
    )
    return {
      ...settingChanges('quota', words, quotas),
      run: withoutResult(async () => access.client().admin.quotas.set(owner, values)),
    }
  },
} satisfies Partial<Handlers>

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
