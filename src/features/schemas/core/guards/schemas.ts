/**
 * Authorization guards for the schema registry.
 *
 * The subjects `orders-key` and `orders-value` belong to the topic `orders`, and a caller with Write on that topic may
 * register their schemas. Every other subject is shared, such as a file that many schemas import. A caller with Write
 * on any topic may add versions to a shared subject, but deleting or configuring it requires Alter on the cluster.
 */
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type schemaApis, type SchemaText } from '../api/schemas.ts'
import { type RequestOperation } from '../../../../protocol/core/security/acl.ts'
import { type Access } from '../../../../cluster/access/core/authorizer.ts'
import { type Guard, needsCluster } from '../../../../cluster/access/core/guards/guard.ts'

const altersCluster = needsCluster('alter')

/** The topic that a subject belongs to, or undefined for a shared subject. */
export function topicOfSubject(subject: string): string | undefined {
  return /^(.+)-(key|value)$/.exec(subject)?.[1]
}

/**
 * Requires a permission on the subject's topic. `authorizeShared` decides for shared subjects and for requests without
 * a subject.
 */
function needsSubject(
  operation: RequestOperation,
  authorizeShared: (access: Access) => Rejection | undefined,
): (access: Access, request: { readonly subject?: string }) => Rejection | undefined {
  return (access, { subject = '' }) => {
    const name = topicOfSubject(subject)
    return name === undefined
      ? authorizeShared(access)
      : access.denial(operation, { type: 'topic', name })
  }
}

/**
 * Records keep their schema IDs when they are copied to other topics, such as dead-letter topics. So a caller that may
 * describe any topic may read any schema by ID.
 */
function usesTopics(access: Access): Rejection | undefined {
  return access.mayOnAny('describe', 'topic') ? undefined : needsCluster('describe')(access)
}

const describesSubject = needsSubject('describe', usesTopics)
const writesSubject = needsSubject('write', (access) =>
  access.mayOnAny('write', 'topic') ? undefined : altersCluster(access),
)

/**
 * A reference reads the subject that it names and prevents that version from being deleted, so the caller must be
 * allowed to see it.
 */
function describesReferences(
  access: Access,
  { schema }: { readonly schema: SchemaText },
): Rejection | undefined {
  return schema.references
    .map((reference) => describesSubject(access, reference))
    .find((rejection) => rejection !== undefined)
}

/** A `SCHEMA_IS_REFERENCED` error names another subject, which only a caller with Alter on the cluster may see. */
const deleteSchemas: Guard<'delete-schemas'> = (access, request) => {
  const denial = needsSubject('delete', altersCluster)(access, request)
  if (denial !== undefined || altersCluster(access) === undefined) return denial
  const message = `Another schema references this one and must be deleted first. A user with alter on the cluster gets its name in this error.`
  return {
    request,
    complete: (response) => response ?? { versions: [] },
    redact: (error) => (error.code === 'SCHEMA_IS_REFERENCED' ? { ...error, message } : error),
  }
}

export const schemaGuards: { readonly [A in keyof typeof schemaApis]: Guard<A> } = {
  // A caller that chooses its own ID could exhaust the ID space for all subjects.
  'register-schema': (access, request) =>
    request.id === undefined
      ? (writesSubject(access, request) ?? describesReferences(access, request))
      : altersCluster(access),
  'look-up-schema': (access, request) =>
    describesSubject(access, request) ?? describesReferences(access, request),
  'check-schema': (access, request) =>
    describesSubject(access, request) ?? describesReferences(access, request),
  'get-schema': usesTopics,
  'list-schemas': (access, request) =>
    describesSubject(access, request) ?? {
      request,
      complete: (response) => {
        const seesShared = usesTopics(access) === undefined
        const isVisible = (one: { readonly subject: string }): boolean =>
          topicOfSubject(one.subject) === undefined
            ? seesShared
            : describesSubject(access, one) === undefined
        return { versions: (response?.versions ?? []).filter(isVisible) }
      },
    },
  'delete-schemas': deleteSchemas,
  'describe-schema-registry': (access, request) =>
    describesSubject(access, request) ?? {
      request,
      // Findings name subjects, so they require Alter on the cluster.
      complete: (response) => ({
        own: {},
        inForce: {},
        subjectCount: 0,
        schemaCount: 0,
        ...response,
        findings: altersCluster(access) === undefined ? (response?.findings ?? []) : [],
      }),
    },
  'configure-schemas': needsSubject('alter-configs', altersCluster),
  'take-over-schemas': altersCluster,
}
