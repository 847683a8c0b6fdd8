/** Kafka's DescribeAcls, CreateAcls and DeleteAcls APIs. */
import { type ItemError } from '../../../../core/api/error-code.ts'
import { type Acl, type AclFilter } from '../../../../core/security/acl.ts'
import {
  operationNumbers,
  patternTypeNumbers,
  permissionNumbers,
  resourceTypeNumbers,
  nameOfCode,
} from '../../../../core/security/wire-codes.ts'
import { type Read } from '../../schema.ts'
import { createAclsApi, deleteAclsApi, describeAclsApi } from '../../schemas/security.ts'
import { mapItems } from '../item-mapping.ts'
import { errorFields, kafkaApi } from '../plan.ts'

type FilterFields = Read<typeof describeAclsApi.request>
type Creation = Read<typeof createAclsApi.request>['creations'][number]

/** Kafka's ANY code, which matches every value of a filter field. */
const any = 1

const filterPatternNumbers = { ...patternTypeNumbers, match: 2 } as const

/** Converts an ACL to the fields of Kafka's responses. */
function fieldsOf(acl: Acl): {
  readonly resource: {
    readonly resourceType: number
    readonly resourceName: string
    readonly patternType: number
  }
  readonly entry: {
    readonly principal: string
    readonly host: string
    readonly operation: number
    readonly permissionType: number
  }
} {
  return {
    resource: {
      resourceType: resourceTypeNumbers[acl.resourceType],
      resourceName: acl.name,
      patternType: patternTypeNumbers[acl.patternType],
    },
    entry: {
      principal: acl.principal,
      host: acl.host,
      operation: operationNumbers[acl.operation],
      permissionType: permissionNumbers[acl.permission],
    },
  }
}

/**
 * Converts a Kafka ACL filter. Returns `none` if it can match only things that Sluice lacks, such as delegation tokens.
 */
function filterOf(fields: FilterFields): AclFilter | 'none' {
  const parseEnum = <W extends string>(
    numbers: Readonly<Record<W, number>>,
    number: number,
  ): W | undefined | 'none' =>
    number === any ? undefined : (nameOfCode(numbers, number) ?? 'none')
  const resourceType = parseEnum(resourceTypeNumbers, fields.resourceTypeFilter)
  const patternType = parseEnum(filterPatternNumbers, fields.patternTypeFilter)
  const operation = parseEnum(operationNumbers, fields.operation)
  const permission = parseEnum(permissionNumbers, fields.permissionType)
  const { resourceNameFilter: name, principalFilter: principal, hostFilter: host } = fields
  if (resourceType === 'none' || patternType === 'none') return 'none'
  if (operation === 'none' || permission === 'none') return 'none'
  return {
    ...(resourceType !== undefined && { resourceType }),
    ...(patternType !== undefined && { patternType }),
    ...(operation !== undefined && { operation }),
    ...(permission !== undefined && { permission }),
    ...(name !== null && { name }),
    ...(principal !== null && { principal }),
    ...(host !== null && { host }),
  }
}

/** A resource with its ACLs. */
type Described = ReturnType<typeof fieldsOf>['resource'] & {
  readonly acls: ReturnType<typeof fieldsOf>['entry'][]
}

/** The ACLs that one filter deleted. */
interface Deleted {
  readonly deleted: readonly Acl[]
  readonly error?: ItemError
}

export const describeAcls = kafkaApi(describeAclsApi, {
  needs: ['describe-acls'],
  plan: (fields) => {
    const filter = filterOf(fields)
    return {
      operation: 'describe-acls',
      // Runs even if the filter matches nothing, so that the response still reports whether authorization is disabled.
      request: { filter: filter === 'none' ? { name: '' } : filter },
      next: (outcome) => {
        if (!outcome.ok) return { response: { ...errorFields(outcome), resources: [] } }
        const resources = new Map<string, Described>()
        for (const acl of outcome.value.acls) {
          const { resource, entry } = fieldsOf(acl)
          const key = JSON.stringify(resource)
          const described = resources.getOrInsertComputed(key, () => ({ ...resource, acls: [] }))
          described.acls.push(entry)
        }
        return {
          response: { ...errorFields(undefined), resources: [...resources.values()] },
        }
      },
    }
  },
})

export const createAcls = kafkaApi(createAclsApi, {
  needs: ['create-acls'],
  plan: ({ creations }) => {
    const mapping = mapItems(creations, aclOf)
    return {
      operation: 'create-acls',
      // Kafka brokers accept any operation on any resource type, so ACL lists in existing tooling contain such entries.
      // Only Kafka's CLI rejects them.
      request: { acls: mapping.entries, takesAnyOperation: true },
      next: (outcome) => ({
        response: {
          results: mapping.mapResults(
            outcome,
            ({ results }) => results,
            (_, error) => errorFields(error),
          ),
        },
      }),
    }
  },
})

function aclOf(creation: Creation): Acl | ItemError {
  const resourceType = nameOfCode(resourceTypeNumbers, creation.resourceType)
  const patternType = nameOfCode(patternTypeNumbers, creation.resourcePatternType)
  const operation = nameOfCode(operationNumbers, creation.operation)
  const permission = nameOfCode(permissionNumbers, creation.permissionType)
  if (
    resourceType === undefined ||
    patternType === undefined ||
    operation === undefined ||
    permission === undefined
  ) {
    const message =
      'an ACL must apply to a topic, group, transactional ID or the cluster, and allow or deny one operation'
    return { code: 'INVALID_REQUEST', message }
  }
  const { resourceName: name, principal, host } = creation
  return { resourceType, patternType, name, principal, host, operation, permission }
}

export const deleteAcls = kafkaApi(deleteAclsApi, {
  needs: ['delete-acls'],
  plan: ({ filters }) => {
    const mapping = mapItems(filters, (fields): AclFilter | ItemError => {
      const filter = filterOf(fields)
      if (filter !== 'none') return filter
      return { code: 'INVALID_REQUEST', message: 'the ACL filter is invalid' }
    })
    return {
      operation: 'delete-acls',
      request: { filters: mapping.entries },
      next: (outcome) => ({
        response: {
          filterResults: mapping.mapResults(
            outcome,
            ({ results }) => results.map((result): Deleted => result),
            (_, error, result) => ({
              ...errorFields(error),
              matchingAcls: (result?.deleted ?? []).map((acl) => {
                const { resource, entry } = fieldsOf(acl)
                return { ...errorFields(undefined), ...resource, ...entry }
              }),
            }),
          ),
        },
      }),
    }
  },
})
